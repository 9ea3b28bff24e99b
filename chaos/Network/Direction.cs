using System.Diagnostics;

namespace RaftCluster.Chaos.Network;

/// <summary>
/// The network conditions on the path from one node to another: a cut, delay, loss, a rate limit or resets.
/// </summary>
/// <param name="Cut">Nothing arrives until the path is healed. With network namespaces, packets are dropped and
/// retransmitted.</param>
/// <param name="Delay">The added delay, in milliseconds.</param>
/// <param name="Jitter">The maximum additional random delay.</param>
/// <param name="Loss">The segments lost per thousand. They are retransmitted after the usual 200 ms or more.</param>
/// <param name="BytesASecond">The rate limit; 0 for none.</param>
/// <param name="Reset">Whether packets get a TCP reset. It applies to network namespaces.</param>
internal readonly record struct Weather(
    bool Cut = false,
    int Delay = 0,
    int Jitter = 0,
    int Loss = 0,
    int BytesASecond = 0,
    bool Reset = false
)
{
    /// <summary>Whether it delays traffic, which only a proxy can do.</summary>
    public bool HoldsBack => Delay > 0 || Jitter > 0 || BytesASecond > 0;

    /// <summary>Combines two sets of conditions.</summary>
    public static Weather operator +(Weather one, Weather other) =>
        new(
            one.Cut || other.Cut,
            one.Delay + other.Delay,
            one.Jitter + other.Jitter,
            one.Loss + other.Loss,
            one.BytesASecond == 0 || other.BytesASecond == 0
                ? Math.Max(one.BytesASecond, other.BytesASecond)
                : Math.Min(one.BytesASecond, other.BytesASecond),
            one.Reset || other.Reset
        );
}

/// <summary>
/// The network path from one node to another. It covers all their connections, whichever side opened them.
/// </summary>
internal sealed class Direction
{
    private const int LeastResend = 200;
    private const int MostResend = 600;

    private readonly Lock _lock = new();
    private readonly List<Weather> _weathers = [];
    private TaskCompletionSource? _mended;
    private Weather _now;
    private long _affected;

    // The timestamp until which earlier bytes occupy a path with a rate limit.
    private long _busyUntil;

    /// <summary>How often something was held, delayed or slowed so far.</summary>
    public long Affected => Interlocked.Read(ref _affected);

    /// <summary>
    /// How many bytes a connection may send in one turn. With a rate limit that is what passes in 20 ms, so that a
    /// small message on another connection does not wait for a large one.
    /// </summary>
    public int BytesATurn
    {
        get
        {
            lock (_lock)
            {
                return _now.BytesASecond > 0 ? Math.Max(1, _now.BytesASecond / 50) : int.MaxValue;
            }
        }
    }

    /// <summary>Adds network conditions.</summary>
    public void Add(Weather weather) => Change(() => _weathers.Add(weather));

    /// <summary>Removes network conditions.</summary>
    public void Remove(Weather weather) => Change(() => _weathers.Remove(weather));

    /// <summary>Waits until the path is open.</summary>
    public async Task OpenAsync(CancellationToken end)
    {
        Task? mended;
        lock (_lock)
        {
            mended = _mended?.Task;
        }

        if (mended is not null)
        {
            Interlocked.Increment(ref _affected);
            await mended.WaitAsync(end);
        }
    }

    /// <summary>Puts some bytes on the path. All connections share its rate.</summary>
    /// <param name="bytes">How many.</param>
    /// <param name="chance">The source of its random choices.</param>
    /// <returns>The timestamps at which the path begins to carry them, and at which they arrive.</returns>
    public (long Leaves, long Arrives) Send(int bytes, Random chance)
    {
        lock (_lock)
        {
            var leaves = Stopwatch.GetTimestamp();
            var sent = leaves;
            if (_now.BytesASecond > 0)
            {
                leaves = Math.Max(leaves, _busyUntil);
                sent = _busyUntil = leaves + (Stopwatch.Frequency * bytes / _now.BytesASecond);
            }

            var delayMs =
                _now.Delay
                + (_now.Jitter > 0 ? chance.Next(_now.Jitter) : 0)
                + (_now.Loss > 0 && chance.Next(1_000) < _now.Loss ? chance.Next(LeastResend, MostResend) : 0);
            if (delayMs > 0 || _now.BytesASecond > 0)
            {
                Interlocked.Increment(ref _affected);
            }

            return (leaves, sent + (delayMs * Stopwatch.Frequency / 1_000));
        }
    }

    private void Change(Action change)
    {
        TaskCompletionSource? mended = null;
        lock (_lock)
        {
            change();
            _now = _weathers.Aggregate(default(Weather), (sum, weather) => sum + weather);
            if (_now.Cut)
            {
                _mended ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            }
            else
            {
                (mended, _mended) = (_mended, null);
            }
        }

        mended?.SetResult();
    }
}
