# Programs that the release command uses, prebuilt by conda-forge. `make` installs them into .tools/release with micromamba.
channels:
  - conda-forge
dependencies:
  # Compares crates with the RustSec database. RustSec maintains it, and it reads any clone of the database.
  - cargo-audit=0.22.1
  # Compares a bill of materials with the OSV database. One program covers npm, PyPI, Go and Maven, also without a network.
  - osv-scanner=2.2.2
  # Lists Go modules with their licences. Go modules declare none, so it recognises the text of their licence files.
  - syft=1.44.0
