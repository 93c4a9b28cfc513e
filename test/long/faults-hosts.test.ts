import { describeFaults, givenScene } from "../support/faults.ts";

const stopEngine = "systemctl stop docker.socket docker";

describeFaults(givenScene, [
  {
    title: "sshd is stopped",
    rung: "port",
    cause: /^nothing on node1 accepts connections on port 2202$/,
    put: ({ node1 }) => node1.script("systemctl stop ssh.socket ssh.service"),
    mend: ({ node1 }) => node1.script("systemctl start ssh.service"),
  },
  {
    title: "the operator's address is banned",
    rung: "port",
    cause: /^node1 accepts SSH, but not from this computer$/,
    // The kernel rations its refusals, and several commands ask at once.
    put: ({ node1, address }) =>
      node1.script(`echo 0 >/proc/sys/net/ipv4/icmp_ratemask
        iptables -A INPUT -p tcp --dport 2202 ! -s ${address.mg1} -j REJECT`),
    mend: ({ node1 }) => node1.script("iptables -F INPUT"),
  },
  {
    title: "another host key",
    rung: "host-key",
    cause: /showed the host key SHA256:\S+, but the pinned key is \S+;/,
    put: ({ node1 }) =>
      node1.script("cp -a /etc/ssh /run/ssh-before; rm /etc/ssh/ssh_host_*; ssh-keygen -A; systemctl restart ssh"),
    mend: ({ node1 }) =>
      node1.script("rm /etc/ssh/ssh_host_*; cp -a /run/ssh-before/. /etc/ssh; systemctl restart ssh"),
  },
  {
    title: "the cluster's key was removed",
    rung: "login",
    cause: /^node1 refused the key \S+ for the user deploy$/,
    put: ({ node1 }) => node1.script("sed -i '3,$d' ~deploy/.ssh/authorized_keys"),
  },
  {
    title: "the user has no shell",
    rung: "login",
    cause: /does not run commands: it printed "This account is currently not available/,
    put: ({ node1 }) => node1.script("sed -i '/^deploy:/s|/bin/bash|/usr/sbin/nologin|' /etc/passwd"),
    mend: ({ node1 }) => node1.script("sed -i '/^deploy:/s|/usr/sbin/nologin|/bin/bash|' /etc/passwd"),
  },
  {
    title: "the engine was stopped",
    rung: "engine",
    cause: /^docker.service was stopped$/,
    put: ({ node1 }) => node1.script(stopEngine),
  },
  {
    title: "the engine is masked",
    rung: "engine",
    cause: /^docker.service is masked$/,
    put: ({ node1 }) => node1.script(`${stopEngine}; systemctl mask docker.service`),
  },
  {
    title: "daemon.json is no JSON",
    rung: "engine",
    cause: /^dockerd rejects its configuration \(.*invalid character/,
    put: ({ node1 }) =>
      node1.script(`cp /etc/docker/daemon.json /run/; sed -i '1s/{/{,/' /etc/docker/daemon.json; ${stopEngine}`),
    mend: ({ node1 }) => node1.script("cp /run/daemon.json /etc/docker/"),
  },
  {
    title: "the engine's process is paused",
    rung: "engine",
    cause: /^its process was paused by a signal$/,
    put: ({ node1 }) => node1.script('kill -STOP "$(cat /run/docker.pid)"'),
  },
  {
    title: "the only manager's engine was stopped",
    rung: "engine",
    cause: /^docker.service was stopped$/,
    put: ({ mg1 }) => mg1.script(stopEngine),
  },
  {
    title: "the user may no longer log in, and the file names another user",
    rung: "login",
    editsFile: true,
    cause: /^node1 refused the key \S+ for the user ops$/,
    put: async ({ node1, describe }) => {
      await node1.script(`useradd -m -s /bin/bash -p '*' ops; install -d -o ops /home/ops/.ssh
head -n 2 /root/.ssh/authorized_keys >/home/ops/.ssh/authorized_keys; chown ops /home/ops/.ssh/authorized_keys
echo 'ops ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ops
sed -i '1i DenyUsers deploy' /etc/ssh/sshd_config; systemctl restart ssh`);
      await describe({ user: "ops" });
    },
  },
  {
    title: "sudo asks for a password",
    rung: "sudo",
    cause: /^sudo on node1 requires a password for ops$/,
    put: ({ node1 }) => node1.script("echo 'ops ALL=(ALL) ALL' >/etc/sudoers.d/ops"),
    mend: ({ node1 }) => node1.script("echo 'ops ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ops"),
  },
  {
    title: "packets to the SSH port are dropped",
    rung: "port",
    isUnknown: true,
    put: ({ node1 }) => node1.script("iptables -A INPUT -p tcp --dport 2202 -j DROP"),
    mend: ({ node1 }) => node1.script("iptables -F INPUT"),
  },
  {
    title: "the cable is pulled",
    rung: "address",
    put: ({ node1 }) => node1.link("down"),
    mend: ({ node1 }) => node1.link("up"),
  },
]);
