#include "troupe/detail/recipe.h"
#include "actors/support/checked.h"

#include <vector>

namespace troupe::train::detail {
namespace {

// It is filled before main(), identically in all processes of the program.
std::vector<const Recipe::Kind*>& kinds() {
  static std::vector<const Recipe::Kind*> all;
  return all;
}

}  // namespace

Recipe::Kind::Kind(const char* its_name, Make (*its_read)(Reader&), MakeEngine engine_factory)
    : name(its_name), read(its_read), make_engine(engine_factory) {
  kinds().push_back(this);
}

const Recipe::Kind& Recipe::find(const std::string& name) {
  for (const Kind* kind : kinds())
    if (name == kind->name) return *kind;
  throw_invalid("the model class {} is not registered in this program", name);
}

}  // namespace troupe::train::detail
