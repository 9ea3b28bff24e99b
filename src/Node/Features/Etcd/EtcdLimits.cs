namespace RaftCluster.Node.Features.Etcd;

/// <summary>The limits and timeouts of the etcd API. They follow etcd's defaults, which its clients rely on.</summary>
internal static class EtcdLimits
{
    /// <summary>The maximum bytes of one fragment of a watch's events (1.5 MiB), unless one event is longer.</summary>
    public const int MaxFragmentLength = 3 << 19;

    public const int MaxWatches = 100_000;

    /// <summary>
    /// The maximum number of comparisons and operations of a transaction, over all its levels and branches. etcd has no
    /// such limit.
    /// </summary>
    public const int MaxNestedOperations = 10_000;

    /// <summary>The maximum TTL of a lease, in seconds.</summary>
    public const long MaxLease = 9_000_000_000;

    /// <summary>The minimum TTL of a lease, in seconds. A shorter one is raised to this.</summary>
    public const long MinLease = 2;

    /// <summary>How long a client that requires a leader waits for one. An election takes less.</summary>
    public static readonly TimeSpan MaxLeaderless = TimeSpan.FromSeconds(3);

    /// <summary>How long a client may read nothing from a stream that it watches.</summary>
    public static readonly TimeSpan MaxStall = TimeSpan.FromMinutes(1);

    /// <summary>How long a client may send nothing while a message is due.</summary>
    public static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(30);

    /// <summary>How long a call waits for memory or a turn, unless its client's deadline is earlier.</summary>
    public static readonly TimeSpan MaxMemoryWait = TimeSpan.FromSeconds(30);

    /// <summary>How long a client may take to read a long response. It must read at least 64 KiB per second.</summary>
    public static TimeSpan SendTimeout(int length) => MaxStall + TimeSpan.FromSeconds(length >> 16);
}
