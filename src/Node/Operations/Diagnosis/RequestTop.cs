namespace RaftCluster.Node.Operations.Diagnosis;

/// <summary>Keeps a node's slowest requests and busiest keys, minute by minute. Thread-safe.</summary>
/// <remarks>
/// A request costs only a comparison and a random number, unless it is sampled. Each second begins by sampling every
/// key, and halves that share again and again. So the counts of a quiet node are exact, and the work grows with the
/// logarithm of the load.
/// </remarks>
internal sealed class RequestTop
{
    /// <summary>How many minutes are kept, beside the present one.</summary>
    public const int Minutes = 5;

    /// <summary>The share of sampled keys halves after this many samples.</summary>
    private const int SamplesPerStep = 16;

    /// <summary>Each minute has this many more samples at the full share, so that a short burst is exact.</summary>
    private const int SpareSamples = 256;

    private readonly Lock _gate = new();
    private readonly Queue<(long Minute, SlowRequest[] Slowest, BusyKey[] Busiest)> _past = new();
    private SlowestRequests _slowest = new();
    private BusiestKeys _busiest = new();
    private long _second;

    // The samples of this second; negative while spare ones are left.
    private int _samples = -SpareSamples;

    /// <summary>Whether a request competes for the list even if it is not sampled.</summary>
    public static bool IsNotable(TimeSpan took, long scanned) => took.TotalMilliseconds >= 50 || scanned >= 1000;

    /// <summary>Sets the time of the calls that follow, by a monotonic clock.</summary>
    public void Advance(TimeSpan now)
    {
        var second = now.Ticks / TimeSpan.TicksPerSecond;
        if (second > Volatile.Read(ref _second))
        {
            BeginSecond(second);
        }
    }

    /// <summary>Draws whether to count one use of a key.</summary>
    /// <returns>How many uses it stands for; 0 if it is left out.</returns>
    public int DrawWeight()
    {
        var weight = 1 << Math.Clamp(Volatile.Read(ref _samples) / SamplesPerStep, 0, 30);
        if ((Random.Shared.Next() & (weight - 1)) != 0)
        {
            return 0;
        }

        _ = Interlocked.Increment(ref _samples);
        return weight;
    }

    /// <summary>Counts one use of a key, with the weight that <see cref="DrawWeight"/> has drawn.</summary>
    public void Count(BusyKey use, int weight)
    {
        lock (_gate)
        {
            _busiest.Add(use, weight);
        }
    }

    /// <summary>Whether a request would be listed, so that it is worth describing.</summary>
    public bool WouldList(string operation, string table, string? caller, TimeSpan took)
    {
        lock (_gate)
        {
            return _slowest.PlaceFor(operation, table, caller, took.TotalMilliseconds) >= 0;
        }
    }

    public void List(SlowRequest request)
    {
        lock (_gate)
        {
            _slowest.Add(request);
        }
    }

    /// <summary>Sums up the present minute and this many before it.</summary>
    public (SlowRequest[] Slowest, BusyKey[] Busiest) Read(int minutes)
    {
        lock (_gate)
        {
            var past = _past.Where(each => each.Minute >= (_second / 60) - minutes).ToList();
            return (
                SlowestRequests.Merge(past.SelectMany(each => each.Slowest).Concat(_slowest.Read())),
                BusiestKeys.Merge(past.SelectMany(each => each.Busiest).Concat(_busiest.Read()))
            );
        }
    }

    private void BeginSecond(long second)
    {
        lock (_gate)
        {
            if (second / 60 > _second / 60)
            {
                _past.Enqueue((_second / 60, _slowest.Read(), _busiest.Read()));
                (_slowest, _busiest, _samples) = (new(), new(), -SpareSamples);
                if (_past.Count > Minutes)
                {
                    _ = _past.Dequeue();
                }
            }

            _second = Math.Max(_second, second);
            _samples = Math.Min(_samples, 0);
        }
    }
}
