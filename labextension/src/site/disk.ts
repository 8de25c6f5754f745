// The servers' disk, which is Python's file system in memory. So natslab reads their logs and stores as usual.

interface Stream {
  fd: number;
}

interface Stat {
  mode: number;
  size: number;
  atime: Date;
  mtime: Date;
  ctime: Date;
}

/** The parts of Emscripten's `FS` that are used here. */
export interface FileSystem {
  open(path: string, flags: number | string, mode?: number): Stream;
  close(stream: Stream): void;
  read(stream: Stream, data: Uint8Array, offset: number, size: number, at?: number): number;
  write(stream: Stream, data: Uint8Array, offset: number, size: number, at?: number): number;
  writeFile(path: string, data: Uint8Array, options: { canOwn: boolean }): void;
  stat(path: string): Stat;
  lstat(path: string): Stat;
  fstat(descriptor: number): Stat;
  ftruncate(descriptor: number, size: number): void;
  truncate(path: string, size: number): void;
  readdir(path: string): string[];
  readlink(path: string): string;
  mkdir(path: string, mode: number): void;
  mkdirTree(path: string): void;
  rmdir(path: string): void;
  unlink(path: string): void;
  rename(from: string, to: string): void;
  chmod(path: string, mode: number): void;
  isDir(mode: number): boolean;
}

const CAPACITY = 256e6; // bytes; without a limit, a full memory would crash the tab
const CHECK_AFTER = 8e6; // bytes written

const toStatus = ({ atime, mtime, ctime, ...rest }: Stat): object => ({
  ...rest,
  atimeMs: atime.getTime(),
  mtimeMs: mtime.getTime(),
  ctimeMs: ctime.getTime()
});

export class Disk {
  private used = 0;
  private written = 0; // since `used` was measured
  private errorNames: Map<number, string>;

  constructor(
    private fs: FileSystem,
    errorNumbers: Record<string, number>
  ) {
    this.errorNames = new Map(Object.entries(errorNumbers).map(([name, number]) => [number, name]));
  }

  /** Return whether the temporary folder, which has the labs, has reached the capacity. */
  isFull(): boolean {
    if (this.written > CHECK_AFTER || this.used > CAPACITY) {
      [this.used, this.written] = [this.measure('/tmp'), 0];
    }
    return this.used > CAPACITY;
  }

  /** Return a process's handler for the calls of server-files.ts, and a function that closes its files. */
  connect(output: string): [handle: (request: unknown[]) => [error: string, result?: unknown], close: () => void] {
    const { fs } = this;
    const log = fs.open(output, 'a');
    const streams = new Map([1, 2].map(descriptor => [descriptor, log]));
    let lastDescriptor = 2;
    const find = (descriptor: number): Stream => streams.get(descriptor) ?? { fd: -1 };
    const calls: Record<string, (...values: never[]) => unknown> = {
      open: (path: string, flags: number, mode: number) => {
        streams.set(++lastDescriptor, fs.open(path, flags, mode));
        return [lastDescriptor, toStatus(fs.fstat(find(lastDescriptor).fd))];
      },
      close: (descriptor: number) => {
        fs.close(find(descriptor));
        streams.delete(descriptor);
      },
      read: (descriptor: number, size: number, at: number | null) => {
        const data = new Uint8Array(size);
        return data.slice(0, fs.read(find(descriptor), data, 0, size, at ?? undefined));
      },
      write: (descriptor: number, data: Uint8Array, at: number | null) => {
        this.written += fs.write(find(descriptor), data, 0, data.length, at ?? undefined);
      },
      stat: (path: string) => toStatus(fs.stat(path)),
      lstat: (path: string) => toStatus(fs.lstat(path)),
      fstat: (descriptor: number) => toStatus(fs.fstat(find(descriptor).fd)),
      ftruncate: (descriptor: number, size: number) => fs.ftruncate(find(descriptor).fd, size),
      truncate: (path: string, size: number) => fs.truncate(path, size),
      readdir: (path: string) => this.list(path),
      readlink: (path: string) => fs.readlink(path),
      mkdir: (path: string, mode: number) => void fs.mkdir(path, mode),
      rmdir: (path: string) => fs.rmdir(path),
      unlink: (path: string) => fs.unlink(path),
      rename: (from: string, to: string) => fs.rename(from, to),
      chmod: (path: string, mode: number) => fs.chmod(path, mode)
    };
    const handle = ([name, ...values]: unknown[]): [string, unknown?] => {
      try {
        return ['', calls[name as string](...(values as never[]))];
      } catch (error) {
        return [this.errorNames.get((error as { errno: number }).errno) ?? 'EIO'];
      }
    };
    return [handle, () => new Set(streams.values()).forEach(stream => fs.close(stream))];
  }

  private list(folder: string): string[] {
    return this.fs.readdir(folder).filter(name => name !== '.' && name !== '..');
  }

  private measure(path: string): number {
    const { mode, size } = this.fs.lstat(path);
    return this.fs.isDir(mode) ? this.list(path).reduce((sum, name) => sum + this.measure(`${path}/${name}`), 0) : size;
  }
}
