/** How to find an image. */
export type ImageSearch =
  | { readonly kind: "id"; readonly id: string }
  | {
      readonly kind: "name";
      /** The account that publishes it. */
      readonly owner: string;
      /** A pattern of names, `*` for anything. */
      readonly name: string;
    };

/** The architectures in EC2's spelling. */
export type Architecture = "x86_64" | "arm64";

/** Canonical's and Debian's accounts. Source: https://documentation.ubuntu.com/aws and https://wiki.debian.org/Cloud/AmazonEC2Image */
const canonical = "099720109477";
const debian = "136693071363";

/** The release that beltkit is tested with. It is named, so that machines created later get the same one. */
export const defaultImage = "ubuntu-24.04";

/** The name for the release that a cluster's machines of this name have; without any, for the newest long-term release. */
export const ltsImage = "ubuntu";

/** Whether the cluster file's image setting names an image. */
export function isImageName(imageName: string): boolean {
  return /^(ubuntu|ubuntu-\d\d\.\d\d|debian-\d\d|ami-[0-9a-f]+)$/.test(imageName);
}

/** How to find the image for machines of an architecture. */
export function searchFor(imageName: string, architecture: Architecture): ImageSearch {
  if (imageName.startsWith("ami-")) return { kind: "id", id: imageName };
  const short = architecture === "arm64" ? "arm64" : "amd64";
  if (imageName.startsWith("debian-")) return { kind: "name", owner: debian, name: `${imageName}-${short}-*` };
  const release = imageName === ltsImage ? "??.04" : imageName.slice("ubuntu-".length);
  return { kind: "name", owner: canonical, name: `ubuntu/images/hvm-ssd*/ubuntu-*-${release}-${short}-server-*` };
}

/** The newest of the images that a search found: each is a build of the same release. */
export function newest<T extends { readonly createdAt: string }>(images: readonly T[]): T | undefined {
  return images.toSorted((a, b) => (a.createdAt < b.createdAt ? 1 : -1))[0];
}

/** The long-term release of Ubuntu in an image's name, as `ubuntu-24.04`; `undefined` for any other image. */
export function ltsRelease(imageName: string): string | undefined {
  const release = /-(\d[02468]\.04)-/.exec(imageName)?.[1];
  return release && `ubuntu-${release}`;
}

/** The builds of the newest long-term release among these images. */
export function ofNewestLts<T extends { readonly name: string }>(images: readonly T[]): readonly T[] {
  const release = images
    .flatMap(({ name }) => ltsRelease(name) ?? [])
    .sort()
    .at(-1);
  return release === undefined ? [] : images.filter(({ name }) => ltsRelease(name) === release);
}

/** The login user of an image, derived from the image's name. Source: EC2's user guide, default user names. */
export function loginOf(imageName: string): string {
  return /^debian-|\/debian-/i.test(imageName) ? "admin" : "ubuntu";
}
