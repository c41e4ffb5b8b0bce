// The other side of ModelProcess, for programs that are models.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <nlohmann/json.hpp>
#include <stdexcept>

#include "actors/serve/process/shared_memory.h"
#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/protocol/plain.h"
#include "troupe/errors.h"

namespace troupe::serve {
namespace {

using nlohmann::ordered_json;

std::string dump_ascii(const ordered_json& json) {
  return json.dump(-1, ' ', true, ordered_json::error_handler_t::replace);
}

ordered_json ports(const std::vector<Port>& all) {
  ordered_json out = ordered_json::object();
  for (const Port& port : all) out[port.name] = {port.datatype, port.shape};
  return out;
}

class GatewayConnection {
 public:
  explicit GatewayConnection(const std::string& path)
      : socket_(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_un at{};
    at.sun_family = AF_UNIX;
    if (path.size() < sizeof at.sun_path) std::memcpy(at.sun_path, path.c_str(), path.size() + 1);
    if (::connect(socket_, reinterpret_cast<sockaddr*>(&at), sizeof at) != 0)
      throw_failure(system_error(errno, "cannot reach the gateway at " + path));
    in_ = ::fdopen(socket_, "r");
  }
  ~GatewayConnection() { std::fclose(in_); }
  GatewayConnection(const GatewayConnection&) = delete;
  GatewayConnection& operator=(const GatewayConnection&) = delete;

  // Returns false if the gateway has disconnected.
  bool receive(std::string& line) {
    char* text = nullptr;
    std::size_t capacity = 0;
    ssize_t size = ::getline(&text, &capacity, in_);
    if (size > 0) line.assign(text, static_cast<std::size_t>(size) - 1);
    std::free(text);  // NOLINT(*-no-malloc): getline() allocated it.
    return size > 0;
  }
  void send(const ordered_json& message) const {
    std::string line = dump_ascii(message) + "\n";
    for (std::size_t sent = 0; sent < line.size();) {
      ssize_t size = ::send(socket_, line.data() + sent, line.size() - sent, MSG_NOSIGNAL);
      if (size <= 0) return;  // receive() reports the disconnection.
      sent += static_cast<std::size_t>(size);
    }
  }

 private:
  int socket_;
  std::FILE* in_;
};

void answer(Model& model, const ordered_json& question, SharedMemory& memory, GatewayConnection& connection) {
  if (question.contains("generate")) {
    model.generate(dump_ascii(question["generate"]), [&](const std::string& piece) {
      connection.send({{"piece", ordered_json::parse(piece)}});
      std::string reply;
      return connection.receive(reply) && reply == "more";
    });
    return connection.send({{"end", true}});
  }
  std::size_t end = question.at("end");
  if (question.contains("plain")) {
    Response response = model.handle(to_request(memory.read(question["plain"])));
    return connection.send({{"outputs", memory.write(to_values(std::move(response)), end)}});
  }
  Values inputs = memory.read(question.at("inputs"));
  connection.send({{"outputs", memory.write(model.predict(inputs), end)}});
}

}  // namespace

int run_model(Model& model, int argc, char** argv) {
  std::string directory = argc == 2 ? argv[1] : "";
  if (::access((directory + "/socket").c_str(), F_OK) != 0) {
    std::fprintf(stderr,
                 "%s is a model; register it with `troupe model push NAME %s`, and serve it with `troupe "
                 "serve deploy NAME`\n",
                 argv[0], argv[0]);
    return 2;
  }
  GatewayConnection connection(directory + "/socket");
  SharedMemory memory(directory + "/memory");
  connection.send({{"inputs", ports(model.signature().inputs)},
                   {"outputs", ports(model.signature().outputs)},
                   {"parameters", model.signature().takes_parameters},
                   {"informational", model.signature().is_informational}});
  for (std::string line; connection.receive(line);) {
    auto refuse = [&](const char* why, bool is_input) {
      connection.send({{"error", why}, {"is_input", is_input}});
    };
    try {
      answer(model, ordered_json::parse(line), memory, connection);
    } catch (const InvalidArgument& wrong) {
      refuse(wrong.error().message.c_str(), true);
    } catch (const std::invalid_argument& wrong) {
      refuse(wrong.what(), true);
    } catch (const BadRequest& wrong) {
      refuse(wrong.what(), true);
    } catch (...) {
      refuse(exception_text().c_str(), false);
    }
  }
  return 0;
}

}  // namespace troupe::serve
