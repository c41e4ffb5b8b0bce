// Prints what cuDNN and NVRTC answer in a worker. Neither call needs a GPU.
#include <dlfcn.h>
#include <troupe/troupe.h>

#include <cstddef>
#include <iostream>
#include <string>

extern "C" {
std::size_t cudnnGetVersion();
int nvrtcCreateProgram(void** program, const char* source, const char* name, int headers,
                       const char* const* texts, const char* const* names);
int nvrtcCompileProgram(void* program, int count, const char* const* options);
}

struct Caller {
  std::string call() {
    void* program = nullptr;
    int status = nvrtcCreateProgram(&program, "__global__ void fill(float* x) { *x = 1; }", "fill.cu", 0,
                                    nullptr, nullptr);
    if (status == 0) status = nvrtcCompileProgram(program, 0, nullptr);
    Dl_info library{};
    ::dladdr(::dlsym(RTLD_NEXT, "cudnnGetVersion"), &library);
    return "nvrtc " + std::to_string(status) + ", cudnn " + std::to_string(cudnnGetVersion()) + " from " +
           library.dli_fname;
  }
};

template <>
inline constexpr auto troupe::actor<Caller> = troupe::describe<Caller>("Caller").methods<&Caller::call>();

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Caller>);
  std::cout << troupe::spawn<Caller>().call<&Caller::call>().get() << "\n";
}
