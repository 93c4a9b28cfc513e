import type { TarFile } from "../../util/text/tar.ts";
import type { MachineRequest, ProviderContext } from "../provider.ts";

const proxyFile = "etc/apt/apt.conf.d/90beltkit-proxy";

/** Gives apt the proxy of belt's own environment. One on loopback cannot be reached from a container. */
export function aptProxy(env: ProviderContext["env"]): readonly TarFile[] {
  const lines = ["http", "https"].flatMap((scheme) => {
    const url = URL.parse(env[`${scheme}_proxy`] || env[`${scheme.toUpperCase()}_PROXY`] || "");
    const isUsable = url?.hostname && !/^(localhost|127\.[\d.]+|\[::1\])$/.test(url.hostname);
    return isUsable ? [`Acquire::${scheme}::Proxy "${url.href}";\n`] : [];
  });
  return [{ path: proxyFile, text: lines.join(""), mode: 0o600 }];
}

/** The files that make a machine itself. Without a request they are empty, as they must be in an image. */
export function identityOf(request?: Pick<MachineRequest, "authorizedKeys" | "hostKey">, id = ""): readonly TarFile[] {
  const lined = (text: string | undefined): string => (text ? `${text.trimEnd()}\n` : "");
  return [
    { path: "etc/machine-id", text: lined(id.slice(0, 32)), mode: 0o444 },
    { path: "etc/ssh/ssh_host_ed25519_key", text: lined(request?.hostKey.privateKey.reveal()), mode: 0o600 },
    { path: "etc/ssh/ssh_host_ed25519_key.pub", text: lined(request?.hostKey.publicKey), mode: 0o644 },
    { path: "root/.ssh/authorized_keys", text: lined(request?.authorizedKeys.join("\n")), mode: 0o600 },
  ];
}
