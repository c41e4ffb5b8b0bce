// Usage: watched MODE [N]. A program to observe. It prints "ready", and exits when its input is closed.
#include <troupe/metrics.h>
#include <troupe/troupe.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>

struct Model {
  void take(int mebibytes) {
    memory.assign(static_cast<std::size_t>(mebibytes) << 20, 1);
    troupe::gauge("held_bytes", "What \"it\"\nholds.", {{"odd", "a\"\\\n\xff"}}).set(memory.size());
  }
  void say(int number) { std::printf("said %d\n", number); }
  void crash() { std::_Exit(7); }
  void refuse() { throw std::runtime_error("no"); }
  std::size_t size(const troupe::ObjectRef<std::string>& text) { return text.get()->size(); }
  std::size_t pass(const troupe::Handle<Model>& to);
  std::string memory;
};

template <>
inline constexpr auto troupe::actor<Model> =
    troupe::describe<Model>("Model")
        .methods<&Model::take, &Model::crash, &Model::refuse, &Model::size, &Model::pass, &Model::say>();

std::size_t Model::pass(const troupe::Handle<Model>& to) {
  return to.call<&Model::size>(troupe::put(std::string(1 << 20, 'x'))).get();
}

int main(int argc, char** argv) {
  if (const char* directory = std::getenv("WATCHED_FOLDER")) std::filesystem::current_path(directory);
  troupe::Runtime runtime(argc, argv, troupe::classes<Model>);
  std::string what = argc > 1 ? argv[1] : "";
  int count = argc > 2 ? std::atoi(argv[2]) : 1;
  for (int i = 0; i < count && what == "crowd"; ++i)
    (void)troupe::spawn<Model>(troupe::ActorOptions().light());
  auto model = troupe::spawn<Model>(troupe::ActorOptions()
                                        .name(what)
                                        .cpus(1)
                                        .gpus(what == "gpu" ? 1 : 0)
                                        .max_restarts(-1)
                                        .node(what == "chain" ? "near" : ""));
  for (int i = 2; i + 2 < argc && what == "notes"; i += 3)
    troupe::telemetry::show(argv[i], argv[i + 1], argv[i + 2]);
  if (what == "talker") model.call<&Model::say>(count).get();
  if (what == "chain")
    model.call<&Model::pass>(troupe::spawn<Model>(troupe::ActorOptions().node("far"))).get();
  for (int i = 0; i < count && (what == "loop" || what == "refuse"); ++i) {
    try {
      (what == "loop" ? model.call<&Model::crash>() : model.call<&Model::refuse>()).get();
    } catch (const troupe::Failure&) {
      continue;
    }
  }
  model.call<&Model::take>(what == "hungry" ? count : 1).get();
  std::puts("ready");
  std::fflush(stdout);
  (void)std::getchar();
  // A spawn with a name returns only after the program has reached a head.
  if (what == "follower") (void)troupe::spawn<Model>(troupe::ActorOptions().name("later").light());
}
