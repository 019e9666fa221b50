"""Commands about the server itself and its clients: CLIENT, CONFIG, ACL, INFO, DEBUG, MULTI, SUBSCRIBE and the like."""
