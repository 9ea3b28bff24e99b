using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

internal sealed class ReplicaMetrics
{
    public Tally ReadRepairs { get; } = new();

    /// <summary>Rows that hinted handoff delivered to replicas which had missed them.</summary>
    public Tally HandoffRepairs { get; } = new();

    public Tally ComparisonRepairs { get; } = new();

    /// <summary>Partitions that were moved to this node.</summary>
    public Tally Moved { get; } = new();

    /// <summary>Sloppy writes that stand-ins have acknowledged, counted once for each stand-in.</summary>
    public Tally StandInWrites { get; } = new();

    /// <summary>Tombstones that this replica has removed.</summary>
    public Tally Forgotten { get; } = new();

    public Tally Done { get; } = new();

    /// <summary>Sloppy writes that were accepted with fewer replicas than their quorum.</summary>
    public Tally Sloppy { get; } = new();

    public Tally TooFew { get; } = new();

    public Tally Unknown { get; } = new();

    public Tally Rejected { get; } = new();

    /// <summary>How often a request or a sweep met a record that can't be read.</summary>
    public Tally Unreadable { get; } = new();

    /// <summary>Receives the time between a write's first and last acknowledgement.</summary>
    public Action<TimeSpan>? OnWriteReplicated { get; set; }

    /// <summary>
    /// Decodes a record. If it can't be read, this counts it in <see cref="Unreadable"/> and returns null.
    /// </summary>
    public RowVersions? DecodeOrCountUnreadable(ReadOnlyMemory<byte> record)
    {
        var row = ReplicaRecord.TryRead(record);
        if (row is null)
        {
            Unreadable.Add();
        }

        return row;
    }

    public RowOutcome CountOutcome(RowOutcome outcome)
    {
        var tally = outcome switch
        {
            RowOutcome.Written { HadFullQuorums: false } or RowOutcome.Removed { HadFullQuorums: false } => Sloppy,
            RowOutcome.Written or RowOutcome.Removed or RowOutcome.Found or RowOutcome.Absent => Done,
            RowOutcome.TooFewReplicas => TooFew,
            RowOutcome.Unconfirmed => Unknown,
            _ => Rejected,
        };
        tally.Add();
        return outcome;
    }
}
