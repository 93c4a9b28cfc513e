/** A shell script that has sshd write down, in /var/log/commands, each command from now on, and with `typed` all that is typed into it. */
export const watchCommands = ({ typed }: { readonly typed: boolean }): string => `
  printf '%s\\n' '#!/bin/sh' 'printf "\\n>> %s\\n" "$SSH_ORIGINAL_COMMAND" >>/var/log/commands' \\
    '${typed ? "exec tee -a /var/log/commands |" : "exec"} sh -c "$SSH_ORIGINAL_COMMAND"' >/usr/local/bin/watched
  chmod 755 /usr/local/bin/watched
  mkdir -p /etc/ssh/sshd_config.d
  echo 'ForceCommand /usr/local/bin/watched' >/etc/ssh/sshd_config.d/watched.conf
  grep -q sshd_config.d /etc/ssh/sshd_config || sed -i '1i Include /etc/ssh/sshd_config.d/*.conf' /etc/ssh/sshd_config
  systemctl restart ssh # which lasts until it listens, and leaves open sessions alone
  : >/var/log/commands; chmod 666 /var/log/commands
  touch /var/log/watched-from`;

/** A shell script that takes it back. */
export const unwatchCommands = `
  rm -f /etc/ssh/sshd_config.d/watched.conf /usr/local/bin/watched
  systemctl restart ssh`;

/** The commands in such a log, as a POSIX shell would read them, without what is around them for other login shells. */
export function commandsIn(log: string): readonly string[] {
  return [...log.matchAll(/^>> (.*)$/gm)].map(([, line = ""]) => {
    const text = line.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
    return /^exec \/bin\/sh .*?>&2; exec (.*)'$/s.exec(text)?.[1] ?? line;
  });
}

/** A line for a shell that prints all that the engine's daemon has logged until now; in debug mode each call on it is there. */
export const engineLog = "journalctl --sync && journalctl -u docker.service -o cat --no-pager";

/** The calls of the Engine API in such a log, such as `POST /v1.45/swarm/init`. */
export function callsIn(log: string): readonly string[] {
  // Newer engines log a request in the second form.
  const calls = log.matchAll(/Calling ([A-Z]+) (\S+)"|handling ([A-Z]+) request".* request-url="?([^\s"]+)/g);
  return [...calls].map((call) => call.slice(1).filter(Boolean).join(" "));
}
