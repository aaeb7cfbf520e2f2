# Build with deploy/package-rpm. The spec uses no distribution macros, so rpmbuild on Debian runs the same steps.

# The agent loads these modules by path. They are not libraries for other packages.
%global __provides_exclude_from ^%{_prefix}/lib/skein/
%global units %{_prefix}/lib/systemd/system
%global dygraphs 2.2.1
%global dygraphs_sha256 f515549becffeb0912b0dffa963f7d42726818ca7ef5605bdd7707995742b7ec
%if %{defined skein_staged}
# deploy/package-portable has stripped the programs, which may be for another architecture.
%global __strip /bin/true
%global _build_id_links none
%endif

Name:           skein
Version:        0.8.0
Release:        %{?skein_release}%{!?skein_release:1}%{?dist}
Summary:        Placement and rebalancing of VMs on KVM hosts (commands)
License:        Apache-2.0
URL:            https://skein.invalid/
Source0:        %{url}%{name}-%{version}.tar.gz
%if %{undefined skein_staged}
# The console's chart library (MIT), which is compiled into the programs. deploy/package-rpm fetches it with npm.
Source1:        https://registry.npmjs.org/dygraphs/-/dygraphs-%{dygraphs}.tgz
%endif

BuildRequires:  cmake >= 3.25
BuildRequires:  gcc
BuildRequires:  lm_sensors-devel
BuildRequires:  make
BuildRequires:  protobuf-c-compiler
BuildRequires:  pkgconfig(gnutls)
BuildRequires:  pkgconfig(jansson)
BuildRequires:  pkgconfig(libconfig)
BuildRequires:  pkgconfig(libcurl)
BuildRequires:  pkgconfig(libfreeipmi)
BuildRequires:  pkgconfig(libipmimonitoring)
BuildRequires:  pkgconfig(libmicrohttpd)
BuildRequires:  pkgconfig(libprotobuf-c)
BuildRequires:  pkgconfig(libseccomp)
BuildRequires:  pkgconfig(libsodium)
BuildRequires:  pkgconfig(libuv)
BuildRequires:  pkgconfig(libvirt) >= 9.0
BuildRequires:  pkgconfig(libxml-2.0)
BuildRequires:  pkgconfig(libzmq)
BuildRequires:  pkgconfig(libzstd)
BuildRequires:  pkgconfig(lua) >= 5.4
BuildRequires:  pkgconfig(raft) >= 0.22
BuildRequires:  pkgconfig(smartcols)
BuildRequires:  pkgconfig(sqlite3)
BuildRequires:  pkgconfig(yajl)
BuildRequires:  libunistring-devel
BuildRequires:  uthash-devel
BuildRequires:  pkgconfig(yaml-0.1)
Provides:       bundled(js-dygraphs) = %{dygraphs}
Requires:       diffutils
Requires:       tzdata
Recommends:     openssh-clients
Recommends:     tar

%description
Skein migrates virtual machines between KVM hosts. It relieves hot hosts,
consolidates the fleet at night, and drains hosts for maintenance.

This package contains the command line, the policies and the simulator.

%package agent
Summary:        Placement and rebalancing of VMs on KVM hosts (agent)
Requires:       %{name}%{?_isa} = %{version}-%{release}
Requires:       (libvirt-daemon-plugin-lockd if libvirt-daemon-driver-qemu)
Requires:       (libvirt-daemon-proxy if libvirt-daemon-driver-qemu)
Requires:       nftables
Recommends:     iproute-tc
Requires(post): systemd
Requires(post): (policycoreutils if selinux-policy-targeted)
Requires(preun): systemd
Requires(postun): systemd
Suggests:       fence-agents-all
Suggests:       ipmitool

%description agent
Skein migrates virtual machines between KVM hosts. It relieves hot hosts,
consolidates the fleet at night, and drains hosts for maintenance.

This package contains the agent, which runs on every host. Stopping, upgrading
or removing the agent does not affect a running VM or a running migration.

%prep
%setup -q
# The package contains the manual as Markdown, so that the build does not need MkDocs.
rm -r docs/site
%if %{defined skein_staged}
cp %{skein_staged}/usr/share/skein/licences/libjs-dygraphs LICENSE.dygraphs
cp -r %{skein_staged}/usr/share/skein/components.tsv %{skein_staged}/usr/share/skein/licences .
%else
echo "%{dygraphs_sha256}  %{SOURCE1}" | sha256sum --check
tar -xzOf %{SOURCE1} package/dist/dygraph.min.js >dygraph.min.js
tar -xzOf %{SOURCE1} package/LICENSE.txt >LICENSE.dygraphs
%endif

%build
%if %{undefined skein_built} && %{undefined skein_staged}
%set_build_flags
cmake -B build -DCMAKE_INSTALL_PREFIX=%{_prefix} -DSKEIN_TESTS=OFF -DSKEIN_DYGRAPHS="$PWD/dygraph.min.js"
cmake --build build %{?_smp_mflags}
%endif

%install
%if %{defined skein_staged}
mkdir -p %{buildroot}
cp -a %{skein_staged}/usr %{buildroot}
%else
DESTDIR=%{buildroot} cmake --install %{?skein_built}%{!?skein_built:build} --prefix %{_prefix}
%endif
install -d %{buildroot}%{_sysconfdir}/skein/hooks
mv %{buildroot}%{_datadir}/doc/skein/examples .
gzip -9n %{buildroot}%{_mandir}/man?/*

%check
%if %{undefined skein_staged}
%{buildroot}%{_bindir}/skein version
%endif

%pre -f deploy/debian/skein-agent.preinst

%pre agent -f deploy/debian/skein-agent.preinst

%post agent
systemd-sysusers skein-agent.conf || :
# skein setup enables virtlockd on an enforcing host only if this module is installed.
[ ! -d /var/lib/selinux/targeted ] || semodule --store targeted --priority 200 --install %{_datadir}/skein/selinux/skein-el.cil || :
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :

# Without the agent, its start gate would refuse every protected VM, and its nftables table every migration.
%preun agent
if [ "$1" -eq 0 ]; then
    # Hosts in standby and stopped VMs stay off without the agents, and the remaining hosts need a quorum.
    if timeout 10 skein setup --undo --dry-run 2>&1 | grep SKEIN_FORCE_REMOVAL >&2; then
        exit 1
    fi
    systemctl --quiet --no-reload disable skein-agent.service skein-report.timer || :
    [ ! -d /run/systemd/system ] || systemctl stop 'skein-*' || :
    # Only an agent would restore the autostart flags of the VMs that Skein has stopped.
    [ ! -d /var/lib/skein/agent ] || timeout 60 %{_prefix}/sbin/skein-hostd --release-vms || :
    # Without an agent, nothing would ever delete these copies of guests' disks.
    [ ! -d /var/lib/skein/pools ] || %{_prefix}/sbin/skein-hostd --delete-copies || :
    unlink %{_sysconfdir}/libvirt/hooks/qemu.d/50-skein-start-gate 2>/dev/null || :
    nft delete table inet skein 2>/dev/null || :
fi

%postun agent
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
    [ "$1" -eq 0 ] || systemctl try-restart skein-agent.service || :
fi

%files
%license LICENSE LICENSE.dygraphs %{?skein_staged:components.tsv licences}
%doc README.md docs
%{_bindir}/skein
%{_bindir}/skein-sim
%dir %{_prefix}/lib/skein
%{_prefix}/lib/skein/*.so
%{?skein_staged:%{_prefix}/lib/skein/private}
%{_prefix}/lib/skein/skein-image
%{_datadir}/bash-completion/completions/skein
%{_datadir}/fish/vendor_completions.d/skein.fish
%{_datadir}/zsh/site-functions/_skein
%{_datadir}/skein
%{_mandir}/man1/skein*.1*

%files agent
%doc examples
%dir %{_sysconfdir}/skein
%dir %{_sysconfdir}/skein/hooks
%{_prefix}/sbin/skein-agent
%{_prefix}/sbin/skein-hostd
%{_prefix}/lib/skein/fence-ipmitool
%{_prefix}/lib/skein/fence-redfish
%{_prefix}/lib/skein/fence-snmpget
%{_prefix}/lib/skein/libvirt-listen
%{_prefix}/lib/skein/skein-bmc
%{_prefix}/lib/sysusers.d/skein-agent.conf
%{units}/skein-*
%{units}/sleep.target.d/
%{units}/reboot.target.d/
%{units}/poweroff.target.d/
%{_mandir}/man5/skein-agent.conf.5*
%{_mandir}/man8/skein-agent.8*
%{_mandir}/man8/skein-hostd.8*

%changelog
* Wed Jan 06 2027 Skein maintainers <maintainers@skein.invalid> - 0.8.0-1
- See docs/reference/upgrade-notes.md

* Mon Jan 04 2027 Skein maintainers <maintainers@skein.invalid> - 0.7.0-1
- See docs/reference/upgrade-notes.md

* Sat Jan 02 2027 Skein maintainers <maintainers@skein.invalid> - 0.6.0-1
- See docs/reference/upgrade-notes.md

* Thu Dec 31 2026 Skein maintainers <maintainers@skein.invalid> - 0.5.0-1
- See docs/reference/upgrade-notes.md

* Mon Dec 28 2026 Skein maintainers <maintainers@skein.invalid> - 0.4.0-1
- See docs/reference/upgrade-notes.md

* Sat Dec 26 2026 Skein maintainers <maintainers@skein.invalid> - 0.3.0-1
- First RPM packages
