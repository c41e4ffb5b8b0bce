// Dispatches from a run-time dtype to the C++ type of its elements:
//
//   troupe::with_type(tensor.dtype(), [&]<class T>(T) { sum(tensor.span<const T>()); });
#pragma once

#include "core/tensor/with_type.h"
