// Usage: security_probe MODE [ARGUMENT...]
// The actor programs of the tests in this directory.
#include <fmt/core.h>
#include <troupe/blob.h>
#include <troupe/group.h>
#include <troupe/troupe.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <iostream>

namespace troupe::test {

class Vault {
 public:
  explicit Vault(std::string secret) : secret_(std::move(secret)) {
    fmt::print("the vault holds {}\n", secret_);
    std::fflush(stdout);
  }
  std::string reveal(const std::string& prefix) const { return prefix + secret_; }
  ObjectRef<std::string> store(std::size_t copies) const {
    std::string text;
    for (std::size_t i = 0; i < copies; ++i) text += secret_;
    return put(text);
  }
  std::size_t measure(const ObjectRef<std::string>& text) const { return text.get()->size(); }
  std::string shell(const std::string& command) const {
    std::string output;
    FILE* pipe = ::popen((command + " 2>&1").c_str(), "r");
    for (int byte = std::fgetc(pipe); byte != EOF; byte = std::fgetc(pipe)) output += static_cast<char>(byte);
    ::pclose(pipe);
    return output;
  }
  // Returns the text of rank 0.
  std::string broadcast(Group group) const {
    group.join().get();
    Tensor bytes = Tensor::zeros(DType::u8, {100'000});
    auto data = bytes.span<std::uint8_t>();
    for (std::size_t i = 0; group.rank() == 0 && i < data.size(); ++i) data[i] = secret_[i % secret_.size()];
    group.broadcast(bytes, 0).get();
    return {data.begin(), data.begin() + static_cast<std::ptrdiff_t>(secret_.size())};
  }

 private:
  std::string secret_;
};

}  // namespace troupe::test

using troupe::test::Vault;

template <>
inline constexpr auto troupe::actor<Vault> =
    troupe::describe<Vault>("Vault")
        .constructor<std::string>()
        .methods<&Vault::reveal, &Vault::store, &Vault::measure, &Vault::shell, &Vault::broadcast>();

namespace troupe::test {
namespace {

void exchange(const std::string& secret, const std::string& first, const std::string& second) {
  std::vector<Handle<Vault>> vaults = {spawn<Vault>(ActorOptions().node(first), secret),
                                       spawn<Vault>(ActorOptions().node(second), secret)};
  for (auto& vault : vaults) fmt::print("call: {}\n", vault.call<&Vault::reveal>(secret + "+").get());
  for (std::size_t i = 0; i < 2; ++i) {
    ObjectRef<std::string> stored = vaults[i].call<&Vault::store>(500'000).get();
    fmt::print("object: {} {}\n", stored.get()->size() / secret.size(),
               vaults[1 - i].call<&Vault::measure>(stored).get() / secret.size());
  }
  Group group = make_group(vaults);
  auto sent = vaults[0].call<&Vault::broadcast>(group);
  fmt::print("collective: {}\n", vaults[1].call<&Vault::broadcast>(group).get());
  sent.get();
}

void run(const std::vector<std::string>& words) {
  const std::string& mode = words.at(0);
  if (mode == "hold") {
    auto vault = spawn<Vault>(ActorOptions().name(words.at(1)).max_restarts(-1), words.at(2));
    vault.call<&Vault::reveal>("").get();
    fmt::print("holding\n");
    std::fflush(stdout);
    std::cin.get();
  } else if (mode == "reveal") {
    fmt::print("{}\n", find<Vault>(words.at(1)).call<&Vault::reveal>("").get());
  } else if (mode == "fetch") {
    fmt::print("{}\n", *find<Vault>(words.at(1)).call<&Vault::store>(1).get().get());
  } else if (mode == "lend") {
    fmt::print("{}\n", find<Vault>(words.at(1)).call<&Vault::measure>(put(std::string("abc"))).get());
  } else if (mode == "shell") {
    fmt::print("{}", spawn<Vault>(std::string()).call<&Vault::shell>(words.at(1)).get());
  } else {
    exchange(words.at(1), words.at(2), words.at(3));
  }
}

}  // namespace
}  // namespace troupe::test

int main(int argc, char** argv) {
  if (const char* library = std::getenv("WORKERS_PRELOAD")) ::setenv("LD_PRELOAD", library, 1);
  troupe::Runtime runtime(argc, argv, troupe::classes<Vault>);
  try {
    troupe::test::run({argv + 1, argv + argc});
  } catch (const troupe::Failure& failure) {
    fmt::print("{}\n", failure.error().describe());
    return 1;
  }
}
