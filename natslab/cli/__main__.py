"""`python -m natslab.cli`, the same as `natslab`."""

from natslab.cli import main

if __name__ == "__main__":
    main()
