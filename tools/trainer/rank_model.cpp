#include "rank_model.h"

#include <dlfcn.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <string>

#include "libtorch.h"

asm(".pushsection .rodata\n"
    "troupe_module_begin: .incbin \"" TROUPE_MODEL_MODULE
    "\"\n"
    "troupe_module_end:\n"
    ".popsection");
extern "C" __attribute__((visibility("hidden"))) const char troupe_module_begin[], troupe_module_end[];

namespace troupe::trainer {
namespace {

// The file stays open, because its name identifies the module.
const ModelModule* load_module() {
  load_libtorch();
  int file = ::memfd_create("troupe-model", MFD_CLOEXEC);
  if (file < 0) throw_failure(system_error(errno, "cannot create a file for the model"));
  for (const char* next = troupe_module_begin; next != +troupe_module_end;) {
    ssize_t written = ::write(file, next, static_cast<std::size_t>(troupe_module_end - next));
    if (written < 0) throw_failure(system_error(errno, "cannot write the model's code"));
    next += written;
  }
  void* library = ::dlopen(("/proc/self/fd/" + std::to_string(file)).c_str(), RTLD_NOW | RTLD_GLOBAL);
  void* module = library == nullptr ? nullptr : ::dlsym(library, "troupe_model_module");
  if (module == nullptr)
    throw_failure(Error(ErrorKind::not_found, "the trainer does not fit the PyTorch in " +
                                                  require_torch().directory + ": " + ::dlerror()));
  return static_cast<const ModelModule*>(module);
}

}  // namespace

RankModel::RankModel(const finetune::detail::ModelSpec& spec) {
  if (spec.uses_gpu) require_torch_for_gpus();
  model_ = module().make(spec);
}

const ModelModule& RankModel::module() {
  static const ModelModule* const loaded = load_module();
  return *loaded;
}

}  // namespace troupe::trainer
