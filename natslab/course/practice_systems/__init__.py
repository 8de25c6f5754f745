"""Prepared systems to practise on: the troubleshooting clinic and a small web shop."""
