version: v2
modules:
  - path: .
    includes: [quorate]
lint:
  use: [STANDARD, COMMENTS]
breaking:
  # The peer package is checked too: agents of two neighbouring releases run side by side while a cluster is renewed.
  # There messages may move from file to file, for only agents read them.
  use: [FILE, PACKAGE_MESSAGE_NO_DELETE]
  ignore_only:
    MESSAGE_NO_DELETE: [quorate/peer]
    # The schema of 0.4.0 has six types here that it uses only with earlier releases. Delete both lines when `released.binpb`
    # is that of a later release.
    PACKAGE_MESSAGE_NO_DELETE: [quorate/peer/v1/peer.proto]
    ENUM_NO_DELETE: [quorate/peer/v1/peer.proto]
