"""One package for each language other than Python and shell. Each implements `toolchains.Toolchain`."""
