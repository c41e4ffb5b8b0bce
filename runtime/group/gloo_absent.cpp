// Replaces gloo_mesh.cpp in a build without Gloo.
#include <stdexcept>

#include "runtime/group/gloo_mesh.h"

namespace troupe {

bool has_gloo() { return false; }

std::unique_ptr<Mesh> make_gloo_mesh(int, int, std::string) {
  throw std::logic_error("this build of Troupe has no Gloo");
}

}  // namespace troupe
