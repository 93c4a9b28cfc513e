/** The release that beltkit is tested with. It is named, so that machines created later get the same one. */
export const defaultImage = "ubuntu-24-04-x64";

/** The marketplace image with Docker; its slug still names the release that it started on. */
const dockerImage = "docker-20-04";

/** The slug or id of an image: `docker` means the marketplace image, and `debian-13` is short for its slug. */
export function imageSlug(image: string): string {
  return image === "docker" ? dockerImage : image.replace(/^debian-\d\d$/, "$&-x64");
}

/** An image as droplet creation takes it, with ids as numbers. */
export function imageOrder(image: string): string | number {
  const slug = imageSlug(image);
  return /^\d+$/.test(slug) ? Number(slug) : slug;
}
