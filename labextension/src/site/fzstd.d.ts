// The site's build installs this package; see website/live/package.json.
declare module 'fzstd' {
  export function decompress(data: Uint8Array): Uint8Array<ArrayBuffer>;
}
