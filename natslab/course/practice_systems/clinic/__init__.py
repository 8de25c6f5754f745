"""The clinic: labs with one hidden fault each, to practise troubleshooting on."""
