// Does not compile: the names in a description are looked up among a few of Troupe's first, such as Tensor.
#include <troupe/troupe.h>

class Tensor {
 public:
  int read() { return 1; }
};

template <>
inline constexpr auto troupe::actor<Tensor> = troupe::describe<Tensor>("Tensor").methods<&Tensor::read>();
