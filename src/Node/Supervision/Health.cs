using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Supervision;

/// <summary>One thing that must be so for a node to be well.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Wrong">What is wrong; null when nothing is.</param>
internal readonly record struct Check(string Name, string? Wrong);

/// <summary>Finds out whether the node can serve.</summary>
/// <param name="consensus">Tells who leads.</param>
/// <param name="store">Tells how far this copy is.</param>
/// <param name="checkWritable">Tries the data folder: what is wrong with it, or null.</param>
/// <param name="time">The clock.</param>
internal sealed class Health(IClusterStatus consensus, IStateMachine store, Func<string?> checkWritable, TimeProvider time)
{
    /// <summary>How many committed entries a node may have yet to apply and still serve: a fraction of a second's work.</summary>
    private const long Reach = 10_000;

    /// <summary>The disk is tried at most this often, however often somebody asks.</summary>
    private static readonly TimeSpan _writableFor = TimeSpan.FromSeconds(1);

    /// <summary>After this time without an answer the disk counts as hanging, and not the machine as busy.</summary>
    internal static readonly TimeSpan HangsAfter = TimeSpan.FromSeconds(3);

    private readonly Lock _trying = new();
    private Task<string?>? _try;
    private long _triedAt;
    private string? _notWritable;

    /// <summary>How long whoever has the disk tried waits for the answer.</summary>
    internal TimeSpan TimeLimit { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Set when the node stops: it still answers, but nobody new should come.</summary>
    public bool IsStopping { get; set; }

    /// <summary>Cancelled when the node is about to end: what still waits by then is answered as if its time were over.</summary>
    public CancellationToken Ending { get; init; }

    /// <summary>
    /// Counts the tables without a leader whose copy here is being filled; null while there is no such table.
    /// </summary>
    public Func<int?> IncompleteCopies { get; init; } = static () => null;

    /// <summary>Whether this node's disk is low. Its copy then takes no rows.</summary>
    public Func<bool> IsDiskLow { get; init; } = static () => false;

    /// <summary>Says why this node can't forward requests to a leader; null when it can.</summary>
    public Func<string, string?> WhyNotForward { get; init; } = static _ => null;

    /// <summary>What must be so for this node to serve tables without a leader. Those need no log.</summary>
    public Check[] LeaderlessChecks() => Array.FindAll(Checks(), check => check.Name is not ("leader" or "applied"));

    /// <summary>What must be so for this node to serve.</summary>
    /// <param name="triesDisk">Whether the check <c>store</c> writes to the disk. Otherwise it passes.</param>
    public Check[] Checks(bool triesDisk = true)
    {
        var status = consensus.Status;
        var applied = Math.Max(status.AppliedIndex, store.Applied.Index);
        var behind = status.CommitIndex - applied;

        // A follower that waits for a snapshot has not heard how much is committed.
        var snapshot = status.Members.FirstOrDefault(one => one.Member.Id == status.Self.Id)?.Snapshot;
        return
        [
            new("running", IsStopping ? "the node stops" : null),
            new("leader", status.Leader is null
                ? "no leader is known"
                : status.LeaderUnreachable ?? WhyNotForward(status.Leader.Id)),
            new("rebuilt", status.RebuildReason is { } lost ? $"this node is being rebuilt from the others: {lost}"
                : status.IsNew ? "this node is new, and has yet to catch up with the others"
                : null),
            new("drained", status.IsDrained ? "this node is drained for maintenance" : null),
            new("applied", WhyBehind(behind, snapshot?.Index > applied ? snapshot : null)),
            new("store", triesDisk ? Writable() : null),
            // Behind "rebuilt": a node that has caught up knows all tables.
            .. IncompleteCopies() is { } incomplete ? [new("copies", WhyUnfilled(incomplete))] : Array.Empty<Check>(),
        ];
    }

    private static string? WhyBehind(long entries, SnapshotProgress? awaited) => awaited switch
    {
        { LacksRoom: true } => "this node needs a snapshot of the leader's rows, and its disk has no space for it",
        not null => "this node needs a snapshot of the leader's rows",
        _ => entries > Reach ? $"{entries} committed entries are not applied yet" : null,
    };

    private string? WhyUnfilled(int tables)
    {
        if (tables == 0)
        {
            return null;
        }

        var copy = $"this node's replica of {tables} of the tables without a leader";
        return IsDiskLow()
            ? $"the others can't fill {copy}, because its disk is low: give the disk more space"
            : $"the others have yet to fill {copy}: see 'raftctl table copies TABLE'";
    }

    /// <summary>
    /// Whether the disk takes writes, as it was within <see cref="_writableFor"/>. One thread tries, whoever asks meanwhile: a disk that
    /// hangs holds up nothing but that, and is told.
    /// </summary>
    private string? Writable()
    {
        Task<string?>? begun = null;
        lock (_trying)
        {
            if (_try is null || (_try.IsCompleted && time.GetElapsedTime(_triedAt) >= _writableFor))
            {
                _triedAt = time.GetTimestamp();
                _try = begun = Task.Run(checkWritable);
            }
        }

        // A disk answers at once. While it does not, everybody is told what was so before.
        begun?.Wait(TimeLimit);
        lock (_trying)
        {
            if (_try.IsCompleted)
            {
                _notWritable = _try.GetAwaiter().GetResult() is { } wrong ? $"not writable: {wrong}" : null;
            }
            else if (time.GetElapsedTime(_triedAt) is var since && since >= HangsAfter)
            {
                _notWritable = string.Create(CultureInfo.InvariantCulture, $"the disk has not responded for {since.TotalSeconds:0} s");
            }

            return _notWritable;
        }
    }
}
