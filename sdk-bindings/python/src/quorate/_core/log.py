"""The logger of this package. It is silent until the program configures logging."""

import logging

LOG = logging.getLogger("quorate")
LOG.addHandler(logging.NullHandler())
