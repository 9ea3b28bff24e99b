namespace RaftCluster.Node.Platform.Configuration;

#pragma warning disable CS1591 // An option's help text documents its property.

/// <content>The options for writes, the log, the disk and the history.</content>
public sealed partial record NodeOptions
{
    [SizeOption("max-value", "1", "4MiB", "the maximum size of a value")]
    public int MaxValue { get; init; } = DefaultMaxValue;

    [TimeOption(
        "idempotency-keep",
        "1s",
        MaxInt32Milliseconds,
        "how long the outcome of a write with an Idempotency-Key is retained"
    )]
    public TimeSpan IdempotencyKeep { get; init; } = TimeSpan.FromHours(24);

    /// <summary>
    /// Clients retry a write for about ten seconds. Even at the highest load, the default retains outcomes far longer.
    /// </summary>
    [NumberOption("idempotency-keys", 1, 10_000_000, "how many of the newest such outcomes are retained")]
    public int IdempotencyKeys { get; init; } = 2_000_000;

    [TimeOption("max-clock-skew", "100ms", "24h", "how far the clocks of machines may differ")]
    public TimeSpan MaxClockSkew { get; init; } = TimeSpan.FromSeconds(30);

    [SwitchOption(
        "accept-history-time",
        "start although the data's timestamps are ahead of this machine's clock, because a leader's clock was once "
            + "wrong; without it the node waits. It covers one such incident"
    )]
    public bool AcceptHistoryTime { get; init; }

    [SizeOption("snapshot-log", "1MiB", "1TiB", "take a snapshot and truncate the log when it has grown by this much")]
    public long SnapshotLog { get; init; } = 128 << 20;

    [TimeOption("snapshot-interval", "1s", MaxInt32Milliseconds, "also take one after this time, if there were writes")]
    public TimeSpan SnapshotInterval { get; init; } = TimeSpan.FromHours(1);

    [SizeOption("keep-log", "0", "1TiB", "how much log is retained after a snapshot, for followers that lag a little")]
    public long KeepLog { get; init; } = 64 << 20;

    [SizeOption(
        "snapshot-rate",
        "64KiB",
        "1GiB",
        "the maximum bytes per second for sending snapshots and backups; the default allows an initial burst"
    )]
    public int SnapshotRate { get; init; } = 32 << 20;

    [SizeOption(
        "disk-reserve",
        "0",
        "1TiB",
        "with less free space than this, the node accepts only writes that free space; 0 for none",
        Default = "2 % of the disk, 256MiB to 8GiB, at most a tenth"
    )]
    public long? DiskReserve { get; init; }

    [SwitchOption("rebuild", "once the other voters work without this node, discard its data and rebuild it from them")]
    public bool Rebuild { get; init; }

    [TimeOption(
        "scrub-interval",
        "1s",
        "30d",
        "the longest pause between checksum verifications of all files",
        Unlimited = "off"
    )]
    public TimeSpan? ScrubInterval { get; init; } = TimeSpan.FromHours(6);

    [SwitchOption("restart-after-damage", "restart instead of exiting after corruption that a restart can repair")]
    public bool RestartAfterDamage { get; init; }

    [TimeOption(
        "keep-history",
        "1s",
        "365d",
        "how long a revision stays readable after the next one, or 'forever'",
        Unlimited = "forever"
    )]
    public TimeSpan? KeepHistory { get; init; } = TimeSpan.FromHours(24);

    [NumberOption(
        "keep-revisions",
        0,
        int.MaxValue,
        "how many revisions stay readable behind the newest, or 'all'",
        Unlimited = "all"
    )]
    public long? KeepRevisions { get; init; }

    [NumberOption("sweep-rate", 10, 10_000_000, "the maximum row versions removed from history per second")]
    public int SweepRate { get; init; } = 20_000;
}
