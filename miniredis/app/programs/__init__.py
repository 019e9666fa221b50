"""Parts of the command-line programs: options, help, certificates and the local cluster."""
