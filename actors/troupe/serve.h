// Serving: trained models become versioned services over HTTP. Needs the library troupe::serve.
//
//   troupe::serve::DenseNetwork network;
//   network.layers.push_back({64, 32, troupe::serve::Activation::relu, weights, biases});
//   …
//   network.save("digits.model");
//   troupe::serve::push("digits", "digits.model", {{"accuracy", "0.95"}});
//
// `troupe serve deploy digits` answers with it from then on.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "troupe/tensor.h"

namespace troupe::serve {

// What models take and give.
using Shape = std::vector<std::int64_t>;  // -1: any number

struct Port {
  std::string name;
  std::string datatype;  // as the protocol has it: FP32, INT64, BYTES
  Shape shape;           // with that of the batch, if it takes any number of rows
};

struct Signature {
  std::vector<Port> inputs, outputs;  // none: the model does not say, and looks at what it gets
  // A last input follows the others, whose first text is the request's "parameters", an object in JSON.
  bool takes_parameters = false;
  // Whether the first dimension of all is the rows, which do not know of each other.
  bool takes_rows() const;
};

struct Value {
  std::string name;
  Shape shape;
  Tensor numbers;                  // contiguous, on the CPU; undefined: it has texts
  std::vector<std::string> texts;  // BYTES
};
using Values = std::vector<Value>;

// A piece of text, as JSON: {"text_output": "…"}. False: nobody wants more.
using OnPiece = std::function<bool(const std::string&)>;

// What a client asks at /NAME or below it, outside of the protocol, and what it gets.
struct Request {
  std::string method;
  std::string path;   // below the deployment's name, decoded: "/" at least
  std::string query;  // as it was sent
  std::string type, body;
};
struct Response {
  std::string body;
  std::string type = "text/plain; charset=utf-8";
  int status = 200;  // 200 to 599
};

// A model that is loaded. InvalidArgument and std::invalid_argument are the client's fault, other exceptions
// its own.
class Model {
 public:
  Model() = default;
  virtual ~Model() = default;
  Model(const Model&) = delete;
  Model& operator=(const Model&) = delete;

  virtual const Signature& signature() const = 0;
  // Inputs that fit the signature, in its order. Throws what is wrong with them, or with itself.
  virtual Values predict(const Values& inputs) = 0;
  // Writes text for a request, {"text_input": "…", "parameters": {…}}, piece by piece.
  virtual void generate(const std::string& request, const OnPiece& on_piece);
  // Answers at the plain route; without it there is nothing (404).
  virtual Response handle(const Request& request);
  // Takes microseconds for a row: not worth handing to another thread.
  virtual bool is_quick() const { return false; }
  // False while it cannot answer, and may soon.
  virtual bool is_ready() const { return true; }
};

// Makes a program a model, which `troupe model push NAME PROGRAM` keeps and a process for each replica runs:
//
//   int main(int argc, char** argv) {
//     MyModel model;
//     return troupe::serve::run_model(model, argc, argv);
//   }
int run_model(Model& model, int argc, char** argv);
// The same for a program that has its plain route alone.
int run_handler(std::function<Response(const Request&)> handler, int argc, char** argv);

enum class Activation : unsigned char { none, relu, tanh, sigmoid, softmax };

struct DenseLayer {
  std::size_t inputs = 0, outputs = 0;
  Activation activation = Activation::none;
  std::vector<float> weights;  // [inputs][outputs]
  std::vector<float> biases;   // [outputs]
};

// A network that needs no other library to be served.
struct DenseNetwork {
  std::string input = "input", output = "output";  // what clients call them
  std::vector<DenseLayer> layers;

  // InvalidArgument: the sizes do not fit, or the file is no such network. The file opens in later versions
  // too.
  void save(const std::string& path) const;
  static DenseNetwork load(const std::string& path);
  // `count` rows of the first layer's inputs; gives as many of the last one's outputs.
  std::vector<float> compute(const float* rows, std::size_t count) const;
};

// Makes a file or a folder the next version of a model, and returns its number. `facts` say where it comes
// from.
std::uint32_t push(const std::string& model, const std::string& path,
                   const std::vector<std::pair<std::string, std::string>>& facts = {});

}  // namespace troupe::serve
