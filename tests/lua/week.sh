# All shipped policies together, with a failed fan and a drain: one day, or a week in the nightly form.
if [ "${SKEIN_TEST_FORM:-}" = nightly ]; then
    exec "$2/tests/bench/week.py" --skein "$1"
fi
exec "$2/tests/bench/week.py" --skein "$1" --days 1 --minutes 15 --hosts 8
