// Usage: plugin_host PLUGIN. It knows nothing of Troupe.
#include <dlfcn.h>

#include <cstdio>

int main(int argc, char** argv) {
  void* plugin = argc > 1 ? ::dlopen(argv[1], RTLD_NOW | RTLD_LOCAL) : nullptr;
  void* function = plugin != nullptr ? ::dlsym(plugin, "double_remotely") : nullptr;
  if (function == nullptr) {
    std::fprintf(stderr, "%s\n", ::dlerror());
    return 1;
  }
  std::printf("result: %d\n", reinterpret_cast<int (*)(int, char**, int)>(function)(argc, argv, 21));
}
