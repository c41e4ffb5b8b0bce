#include "runtime/device/torch_installation.h"

#include <dlfcn.h>
#include <fmt/format.h>

#include <cstdlib>

#include "core/os/capture.h"
#include "core/os/process.h"
#include "core/programs/python_interpreters.h"
#include "core/text/strings.h"

namespace troupe {
namespace {

// It prints nothing if there is no PyTorch. A directory named torch in the working directory does not count.
constexpr const char* kDescribeTorch = R"(
import importlib.util, os, sys
sys.path = [entry for entry in sys.path if entry]
spec = importlib.util.find_spec("torch")
if spec and spec.origin:
    directory, values = os.path.dirname(os.path.abspath(spec.origin)), {}
    exec(open(directory + "/version.py").read(), values)
    print("", directory, values["__version__"], values.get("cuda") or "", sep="\n")
)";

constexpr const char* kLoadLibrary = R"(
import ctypes, sys
try:
    ctypes.CDLL(sys.argv[1])
except OSError as error:
    sys.exit(str(error))
)";

// Returns the lines of the output. The error is the last line of the interpreter's errors.
Result<std::vector<std::string>> run_python(const std::vector<std::string>& command) {
  auto ran = capture_command(command,
                             {.environment = overlay_environment({}, {}), .limit = std::chrono::seconds(20)});
  if (!ran) return ran.error();
  if (ran->wait_status == 0) return text::split(ran->output, '\n');
  std::vector<std::string> errors = text::split(text::trim(ran->errors), '\n');
  return Error(ErrorKind::unavailable,
               errors.empty() ? "the interpreter " + describe_exit(ran->wait_status) : errors.back());
}

}  // namespace

std::string TorchInstallation::release() const {
  std::string numbers = version.substr(0, version.find_first_not_of("0123456789."));
  return numbers.substr(0, numbers.find_last_not_of('.') + 1);
}

TorchInstallation find_torch(const std::string& python) {
  auto lines = run_python({python, "-c", kDescribeTorch});
  if (!lines)
    return {python, fmt::format("{} cannot describe its PyTorch ({})", python, lines.error().message)};
  if (lines->size() < 4) return {python, python + " has no PyTorch"};
  auto last = lines->end();  // The site's startup code may have printed more lines.
  return {python, "", last[-3], last[-2], last[-1]};
}

TorchInstallation find_torch() {
  std::vector<std::string> problems;
  for (const std::string& python : python_interpreters()) {
    TorchInstallation torch = find_torch(python);
    if (torch.problem.empty()) return torch;
    problems.push_back(torch.problem);
  }
  if (problems.empty()) problems.emplace_back("python3 is not in the PATH");
  return {"", fmt::format("{}", fmt::join(problems, ", and "))};
}

std::string try_loading_libtorch(const TorchInstallation& torch) {
  auto loaded = run_python({torch.python, "-I", "-c", kLoadLibrary, torch.libtorch()});
  return loaded ? "" : loaded.error().message;
}

int cuda_version_of_driver() {
  void* driver = ::dlopen("libcuda.so.1", RTLD_NOW | RTLD_LOCAL);
  void* function = driver == nullptr ? nullptr : ::dlsym(driver, "cuDriverGetVersion");
  int version = 0;
  return function != nullptr && reinterpret_cast<int (*)(int*)>(function)(&version) == 0 ? version : 0;
}

// The numbers are from the table of minor version compatibility in the release notes of the CUDA toolkit.
std::string driver_for_cuda(int major) {
  if (major == 12) return "driver 525 or later";
  if (major == 13) return "driver 580 or later";
  return fmt::format("a driver for CUDA {}", major);
}

std::string driver_mismatch(const TorchInstallation& torch, int driver_version) {
  int needed = std::atoi(torch.cuda_version.c_str());
  if (driver_version == 0 || driver_version / 1000 >= needed) return "";
  return fmt::format(
      "the NVIDIA driver is too old for PyTorch {}: that build uses CUDA {}, which needs {}, but this driver "
      "supports only CUDA {}.{}",
      torch.version, torch.cuda_version, driver_for_cuda(needed), driver_version / 1000,
      driver_version % 1000 / 10);
}

}  // namespace troupe
