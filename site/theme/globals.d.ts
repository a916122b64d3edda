// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What search.html loads before search.js.
interface Section { url: string; page: string; heading: string; text: string; names: string[]; weight: number }
declare const SECTIONS: Section[];
declare const lunr: any;
