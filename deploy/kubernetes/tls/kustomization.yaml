# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Adds TLS. The Secret meta-tls holds tls.crt, tls.key and ca.crt. See docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
patches:
  - path: statefulset.yaml
