# Packs the tree that scripts/package has bundled. It defines `bundle` and `kraken_version`.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w1.gzdio
%global _buildhost kraken
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: kraken
Version: %{kraken_version}
Release: 1
Summary: Peer-to-peer container image registry
License: Unspecified
AutoReqProv: no
Requires: libc.so.6(GLIBC_2.34)(64bit), systemd
Recommends: ca-certificates, /usr/bin/igzip

%description
The kraken binary and the kraken-node and kraken-agent services. Neither starts
automatically: write its configuration in /etc/kraken, then start it. The optional
kraken-unpack service unpacks preheated images into the container runtime.

%install
mkdir -p %{buildroot}/etc/kraken
cp -a "%{bundle}" %{buildroot}/usr

%post
systemd-sysusers /usr/lib/sysusers.d/kraken.conf
[ ! -d /run/systemd/system ] || systemctl daemon-reload
/usr/share/kraken/setup check

%preun
if [ "$1" = 0 ]; then
  [ ! -e /etc/kraken/agent.yaml ] || kraken runtime remove --yes || true
  [ ! -d /run/systemd/system ] || systemctl disable --quiet --now kraken-node kraken-agent kraken-unpack
fi

%files
%dir /etc/kraken
/usr/bin/docker-credential-kraken
/usr/bin/kraken
/usr/lib/kraken
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/share/bash-completion/completions/*
/usr/share/doc/kraken
/usr/share/kraken
/usr/share/man/man1/*
