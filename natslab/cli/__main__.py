"""`python -m natslab.cli`, which runs the `natslab` program."""

from natslab.cli import main

if __name__ == "__main__":
    main()
