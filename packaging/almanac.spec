# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The RPMs of the static programs. scripts/pack_rpms defines almanac_version, and provides the files and their lists.

# The files are ready, and may be for another architecture. Older systems cannot read zstd.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w2.xzdio
%global _binary_filedigest_algorithm 8

%global has_systemd [ -d /run/systemd/system ]
%global reload_units if %{has_systemd}; then systemctl daemon-reload || :; fi
%global create_user %{expand:
getent group influxdb >/dev/null || groupadd --system influxdb || exit
getent passwd influxdb >/dev/null || useradd --system --gid influxdb --no-create-home --home-dir /var/lib/influxdb --shell /sbin/nologin influxdb || exit}

Name: almanac
Version: %{almanac_version}
Release: 1
Summary: Metadata and management service of a clustered InfluxDB 1.x
License: Apache-2.0
Vendor: The Almanac Authors

%description
%{summary}.

%install
cp -a files/. "%{buildroot}"

%package meta
Summary: Metadata server of a clustered InfluxDB 1.x
AutoReqProv: no
Requires(pre): /usr/sbin/useradd /usr/sbin/groupadd
Requires(post): coreutils
Recommends: almanac-ctl
# Newer versions of rpmbuild require the group that owns the configuration.
Provides: group(influxdb)
# These have the same paths, and rpm cannot divert a file.
Conflicts: influxdb-cluster influxdb-meta

%description meta
Replicates databases, retention policies, shard groups, users and nodes with Raft.

%files meta -f meta.list
%config(noreplace) %attr(0640, root, influxdb) /etc/influxdb/influxdb-meta.conf

%pre meta
%{create_user}

%post meta
# The package does not own these directories, so rpm never changes or removes them.
[ -d /var/lib/influxdb ] || install -d -o influxdb -g influxdb -m 0755 /var/lib/influxdb || exit
[ -d /var/lib/influxdb/meta ] || install -d -o influxdb -g influxdb -m 0700 /var/lib/influxdb/meta || exit
%{reload_units}
# An upgrade restarts the server as the Debian package does, without waiting for a quorum.
if [ "$1" -gt 1 ] && %{has_systemd}; then
  case $(systemctl is-active influxd-meta.service) in
    active | reloading | activating | failed) systemctl --no-block restart influxd-meta.service || : ;;
  esac
fi

%preun meta
if [ "$1" = 0 ] && %{has_systemd}; then systemctl disable --now influxd-meta.service || :; fi

%postun meta
%{reload_units}

%package ctl
Summary: Operator's tool for the metadata servers of a clustered InfluxDB 1.x
AutoReqProv: no
Conflicts: influxdb-cluster influxdb-meta

%description ctl
Installed as influxd-ctl and as influxd_ctl.

%files ctl -f ctl.list

%preun ctl
if [ "$1" = 0 ] && %{has_systemd}; then systemctl disable --now influxd-backup.timer || :; fi

%postun ctl
%{reload_units}

%package gateway
Summary: Gateway for a data node of a clustered InfluxDB 1.x
AutoReqProv: no
Requires(pre): /usr/sbin/useradd /usr/sbin/groupadd
Requires: nftables (iproute or iproute2)

%description gateway
Checks and routes the requests of clients, and corrects the node's replies to other nodes.

%files gateway -f gateway.list

%pre gateway
%{create_user}
getent group influxd-gateway >/dev/null || groupadd --system influxd-gateway

%post gateway
%{reload_units}
if %{has_systemd}; then systemctl start almanac-saved-rules.service || :; fi
if %{has_systemd} && systemctl --quiet is-active influxd-gateway.service; then
  echo "almanac-gateway: the previous version still runs; to restart it, see /usr/share/doc/almanac-gateway/gateway_setup.md"
fi

%preun gateway
if [ "$1" = 0 ] && %{has_systemd}; then
  /usr/libexec/almanac/gateway-redirect remove || :
  systemctl disable --now influxd-gateway-refusal.socket influxd-repair.service || :
fi

%postun gateway
# After a rollback to 0.12.0, the rules end with the gateway again, because that release cannot remove them otherwise.
if [ ! -e /usr/lib/systemd/system/influxd-gateway-guard.service ]; then
  rm -rf /var/lib/influxd-gateway /etc/systemd/system/sysinit.target.wants/influxd-gateway-redirect.service
  if %{has_systemd}; then systemctl stop influxd-gateway-guard.service 2>/dev/null || :; fi
fi
%{reload_units}
