#include "core/programs/manifest_wire.h"

namespace troupe {

void write_manifest(wire::ProgramManifest::Builder to, const ProgramManifest& from) {
  to.setMachine(from.machine);
  auto files = to.initFiles(static_cast<unsigned>(from.files.size()));
  for (unsigned i = 0; i < files.size(); ++i) {
    files[i].setPath(from.files[i].path.c_str());
    files[i].setBuild(from.files[i].build.c_str());
    files[i].setSize(from.files[i].size);
  }
}

ProgramManifest read_manifest(wire::ProgramManifest::Reader from) {
  ProgramManifest manifest{from.getMachine(), {}};
  for (auto file : from.getFiles())
    manifest.files.push_back({file.getPath().cStr(), file.getBuild().cStr(), file.getSize()});
  return manifest;
}

}  // namespace troupe
