// Stands between an agent and the C library (LD_PRELOAD), so that no other program of this machine makes the disk slow. It
// becomes slow when the file $DISK.slow is there, and fails when $DISK.broken is.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static bool is(const char *state) {
    char path[4096];
    snprintf(path, sizeof path, "%s.%s", getenv("DISK"), state);
    return access(path, F_OK) == 0;
}

int fsync(int) {
    if (is("slow")) usleep(300 * 1000);
    if (!is("broken")) return 0;
    errno = EIO;
    return -1;
}

int fdatasync(int file) { return fsync(file); }
