// Serves trained models as versioned HTTP services. Link troupe::serve.
//
//   troupe::serve::DenseNetwork network;
//   network.layers.push_back({64, 32, troupe::serve::Activation::relu, weights, biases});
//   …
//   network.save("digits.model");
//   troupe::serve::push("digits", "digits.model", {{"accuracy", "0.95"}});
//
// `troupe serve deploy digits` then serves the model.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "troupe/tensor.h"

namespace troupe::serve {

// The inputs and outputs of models.
using Shape = std::vector<std::int64_t>;  // A dimension of -1 is dynamic.

struct Port {
  std::string name;
  std::string datatype;  // An Open Inference Protocol type, such as FP32, INT64 or BYTES.
  Shape shape;           // Includes the batch dimension, if the model has one.
};

struct Signature {
  std::vector<Port> inputs, outputs;  // If these are empty, the model validates its inputs itself.
  // If true, the model receives an extra last input, whose first string is the "parameters" object of the
  // request as JSON.
  bool takes_parameters = false;
  // If true, the ports only describe the model to its clients. The gateway passes on any inputs, in the order
  // of the request, and does not check the outputs.
  bool is_informational = false;
  // Returns whether the first dimension of all inputs and outputs is a batch of independent rows.
  bool takes_rows() const;
};

struct Value {
  std::string name;
  Shape shape;
  Tensor numbers;                  // A contiguous CPU tensor, or undefined for BYTES.
  std::vector<std::string> texts;  // The elements of a BYTES value.
};
using Values = std::vector<Value>;

// Receives a streamed chunk as JSON: {"text_output": "…"}. It returns false if the client is gone.
using OnChunk = std::function<bool(const std::string&)>;

using Headers = std::vector<std::pair<std::string, std::string>>;

// A plain HTTP request at /NAME or below, outside the inference protocol.
struct Request {
  std::string method;
  std::string path;   // The decoded path after the deployment's name; at least "/".
  std::string query;  // The raw query string.
  std::string type, body;
  Headers headers{};  // The names are in lowercase. The gateway's API key is not included.
};
struct Response {
  std::string body;
  std::string type = "text/plain; charset=utf-8";
  int status = 200;   // 200 to 599
  Headers headers{};  // The gateway sets Content-Length, Transfer-Encoding and Connection itself.
};

// A loaded model. InvalidArgument and std::invalid_argument are reported as client errors, and other
// exceptions as server errors.
class Model {
 public:
  Model() = default;
  virtual ~Model() = default;
  Model(const Model&) = delete;
  Model& operator=(const Model&) = delete;

  virtual const Signature& signature() const = 0;
  // Runs inference. The inputs match the signature and are in its order, unless it is informational.
  virtual Values predict(const Values& inputs) = 0;
  // Streams generated text for a request of the form {"text_input": "…", "parameters": {…}}.
  virtual void generate(const std::string& request, const OnChunk& on_chunk);
  // Handles plain HTTP requests. The default responds with 404.
  virtual Response handle(const Request& request);
  // Return true if a row takes only microseconds, so that the model runs on the calling thread.
  virtual bool is_quick() const { return false; }
  // Return false while the model is temporarily unable to respond.
  virtual bool is_ready() const { return true; }
};

// Turns a program into a model. `troupe model push NAME PROGRAM` registers it, and each replica runs it:
//
//   int main(int argc, char** argv) {
//     MyModel model;
//     return troupe::serve::run_model(model, argc, argv);
//   }
int run_model(Model& model, int argc, char** argv);
// Does the same for a program that only handles plain HTTP requests.
int run_handler(std::function<Response(const Request&)> handler, int argc, char** argv);

enum class Activation : unsigned char { none, relu, tanh, sigmoid, softmax };

struct DenseLayer {
  std::size_t inputs = 0, outputs = 0;
  Activation activation = Activation::none;
  std::vector<float> weights;  // [inputs][outputs]
  std::vector<float> biases;   // [outputs]
};

// A multilayer perceptron that is served without any other library.
struct DenseNetwork {
  std::string input = "input", output = "output";  // The tensor names that clients use.
  std::vector<DenseLayer> layers;

  // These throw InvalidArgument for inconsistent sizes or an invalid file. Later releases can read the file.
  void save(const std::string& path) const;
  static DenseNetwork load(const std::string& path);
  // Takes `count` input rows and returns `count` output rows.
  std::vector<float> compute(const float* rows, std::size_t count) const;
};

// Adds a file or directory to the model registry as the next version of `model`, and returns the version.
std::uint32_t push(const std::string& model, const std::string& path,
                   const std::vector<std::pair<std::string, std::string>>& metadata = {});

}  // namespace troupe::serve
