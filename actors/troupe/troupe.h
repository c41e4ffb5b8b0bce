// All of the actor API.
#pragma once

// Programs count on these coming along.
#include <unistd.h>

#include <any>
#include <cassert>
#include <condition_variable>
#include <csignal>
#include <iomanip>

#include "troupe/actor.h"
#include "troupe/callback.h"
#include "troupe/context.h"
#include "troupe/device.h"
#include "troupe/errors.h"
#include "troupe/function.h"
#include "troupe/future.h"
#include "troupe/gang.h"
#include "troupe/group.h"
#include "troupe/handle.h"
#include "troupe/object.h"
#include "troupe/object_slice.h"
#include "troupe/options.h"
#include "troupe/pool.h"
#include "troupe/runtime.h"
#include "troupe/stream.h"
#include "troupe/supervision.h"
#include "troupe/task.h"
#include "troupe/tensor.h"
#include "troupe/timer.h"
#include "troupe/wait.h"
#include "troupe/when.h"
