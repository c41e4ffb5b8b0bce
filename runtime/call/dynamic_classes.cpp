#include "runtime/call/dynamic_classes.h"

namespace troupe {
namespace {

constinit const DynamicClasses* installed_classes = nullptr;

}  // namespace

void install_dynamic_classes(const DynamicClasses& classes) { installed_classes = &classes; }

const DynamicClasses* dynamic_classes() { return installed_classes; }

}  // namespace troupe
