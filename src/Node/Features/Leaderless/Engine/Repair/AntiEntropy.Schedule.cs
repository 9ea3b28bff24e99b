using System.Collections.Concurrent;
using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class compares this node's replica with the others, and copies the rows that differ. This part decides when:
/// periodically, and at once after a start, a change of the owners, or missed writes. Otherwise a new or stale replica
/// would lack rows until the next period. For each other node, <see cref="CompareDueAsync"/> walks the tables, and
/// compares the partitions that both nodes store and that are due by <see cref="TimeUntilDue"/>. A placed table has
/// many partitions, whose owners its layout lists. A table that all voters store is one partition. AntiEntropy.cs runs
/// a comparison, and records it for <c>LastComparison</c>.
/// <para>
/// Walking all partitions twice a second would keep an idle node busy. So each walk leaves an <see cref="IdlePeriod"/>:
/// how long nothing is due, and the inputs from which that was concluded. For example, if a table's next comparison is
/// due in 40 minutes, the table is skipped for that long, unless its layout changes first. Each table has such a
/// period, and so does the other node as a whole.
/// </para>
/// </content>
internal sealed partial class AntiEntropy
{
    /// <summary>How long to wait before sending rows again to a replica that rejected them.</summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(10);

    /// <summary>For each node, the timestamp of the last <see cref="RequestComparison"/>.</summary>
    private readonly ConcurrentDictionary<string, long> _requestedAt = new(StringComparer.Ordinal);

    /// <summary>For each node, the last of those requests that a complete walk has served; 0 for the start.</summary>
    private readonly ConcurrentDictionary<string, long> _servedRequest = new(StringComparer.Ordinal);

    /// <summary>For each node, the period in which no table needs a comparison with it.</summary>
    private readonly ConcurrentDictionary<string, IdlePeriod> _idle = new(StringComparer.Ordinal);

    /// <summary>Counts the calls of <see cref="InvalidateSchedule"/>. It is an input of every idle period.</summary>
    private long _invalidations;

    private readonly Lock _membersGate = new();
    private ImmutableArray<string> _members = [];
    private int _replacedDisks;

    public void RequestComparison(string node) => _requestedAt[node] = services.Time.GetTimestamp();

    /// <summary>Whether a node may lack rows whose hints were lost, as in a restart or with a disk.</summary>
    public bool OwesComparisonTo(string node)
    {
        NoticeLostHints();
        return !_servedRequest.TryGetValue(node, out var served) || served != _requestedAt.GetValueOrDefault(node);
    }

    /// <summary>Tells <c>ReplicaMaintenance</c> whether to start <see cref="CompareDueAsync"/>, cheaply.</summary>
    public bool MayBeDue(string node, bool includeVoterTables)
    {
        NoticeLostHints();
        return TimeLeft(_idle.GetValueOrDefault(node), InputsOf(node, includeVoterTables)) <= TimeSpan.Zero;
    }

    /// <summary>Runs the due comparisons with a node, until one fails. One call for a node may run at a time.</summary>
    /// <param name="includeVoterTables">
    /// Whether the tables that all voters store are compared too. A learner has only placed tables to compare, unless
    /// it is about to get a vote.
    /// </param>
    public async Task CompareDueAsync(string node, bool includeVoterTables, CancellationToken stop)
    {
        var inputs = InputsOf(node, includeVoterTables);
        var idle = new IdlePeriod(inputs, services.Time.GetTimestamp(), services.Options.CompareEvery);
        var voterTables = includeVoterTables ? services.Tables.FullyReplicated : [];
        foreach (var table in voterTables.Concat(services.Tables.Placed))
        {
            if (await CompareTableAsync(node, table, stop) is not { } untilNext)
            {
                return;
            }

            idle = idle.AtMost(untilNext);
        }

        _idle[node] = idle;
        var hasRejectedRows = _comparisons
            .Where(table => table.Key.Node == node)
            .SelectMany(table => table.Value.Finished)
            .Any(finished => finished.Value.Result.IsOneWay);
        if (!hasRejectedRows)
        {
            _servedRequest[node] = inputs.RequestedAt;
        }
    }

    /// <summary>
    /// A member that is removed or loses its disk takes its hints along, so this replica may have the only copy of its
    /// writes.
    /// </summary>
    private void NoticeLostHints()
    {
        var members = services.Gossip.MemberNames;
        lock (_membersGate)
        {
            var replacedDisks = services.Guard.ReplacedDisks;
            if (replacedDisks != _replacedDisks || (members != _members && _members.Except(members).Any()))
            {
                foreach (var member in members)
                {
                    RequestComparison(member);
                }
            }

            (_members, _replacedDisks) = (members, replacedDisks);
        }
    }

    /// <summary>Ends all idle periods, because a comparison was recorded or discarded outside the schedule.</summary>
    private void InvalidateSchedule() => Interlocked.Increment(ref _invalidations);

    private void ForgetScheduleOf(string node)
    {
        _idle.TryRemove(node, out _);
        InvalidateSchedule();
    }

    private NodeInputs InputsOf(string node, bool includeVoterTables) =>
        new(
            services.ReadJobInputs(),
            includeVoterTables,
            _requestedAt.GetValueOrDefault(node),
            Volatile.Read(ref _invalidations)
        );

    private TableInputs InputsOf(string node, Table table)
    {
        var isPlaced = Partitions.IsPlaced(table);
        return new TableInputs(
            Layout: isPlaced ? services.Layouts.Of(table.Created) : null,
            OtherDisk: isPlaced ? services.Layouts.Settings.Of(node).Disk : 0,
            LocalDisk: services.Local.Open().Origin,
            MembersVersion: services.Gossip.Membership.Configuration,
            RequestedAt: _requestedAt.GetValueOrDefault(node),
            Invalidations: Volatile.Read(ref _invalidations)
        );
    }

    /// <summary>Runs the due comparisons of one table with a node.</summary>
    /// <returns>The time until the next one is due; null if one has failed.</returns>
    private async ValueTask<TimeSpan?> CompareTableAsync(string node, Table table, CancellationToken stop)
    {
        var comparisons = ComparisonsOf(node, table.Created);
        var inputs = InputsOf(node, table);
        var timeLeft = TimeLeft(comparisons.Idle, inputs);
        if (timeLeft > TimeSpan.Zero)
        {
            return timeLeft;
        }

        // Discard the records of partitions that have moved away from either node.
        foreach (var (partition, _) in comparisons.Finished.Where(finished => HasLeftEitherNode(node, finished.Key)))
        {
            comparisons.Finished.TryRemove(partition, out _);
        }

        if (!await ComparePartitionsAsync(node, table, stop))
        {
            return null;
        }

        var idle = IdleUntilFirstDue(node, table, inputs);
        comparisons.Idle = idle;
        return idle.Length;
    }

    private IdlePeriod IdleUntilFirstDue(string node, Table table, TableInputs inputs)
    {
        var idle = new IdlePeriod(inputs, services.Time.GetTimestamp(), services.Options.CompareEvery);
        foreach (var partition in Partitions.Of(table).Where(partition => IsComparable(node, partition)))
        {
            // While the other replica is being refilled, FindDueAsync pings it to learn when that has ended. So the
            // table gets no idle time.
            idle = idle.AtMost(DidOtherLackRows(node, partition) ? TimeSpan.Zero : TimeUntilDue(node, partition));
        }

        return idle;
    }

    private async Task<List<long>> FindDueAsync(string node, Table table, CancellationToken stop)
    {
        var due = new List<long>();
        foreach (var partition in Partitions.Of(table).Where(partition => IsComparable(node, partition)))
        {
            if (TimeUntilDue(node, partition) <= TimeSpan.Zero || await WasOtherFilledSinceAsync(node, partition, stop))
            {
                due.Add(partition);
            }
        }

        return due;
    }

    /// <summary>Compares those of a table's partitions that are due; false if one has failed.</summary>
    private async Task<bool> ComparePartitionsAsync(string node, Table table, CancellationToken stop)
    {
        var due = await FindDueAsync(node, table, stop);

        // CompareSmallAsync compares as many leading partitions as share one page, and returns their number. A table's
        // partitions have about the same size, so once one does not fit, the remaining ones follow one by one.
        while (due.Count > 1)
        {
            var count = await CompareSmallAsync(node, due, stop);
            if (count == 0)
            {
                break;
            }

            due = [.. due.Skip(count).Where(partition => IsComparable(node, partition))];
        }

        // IsComparable is checked again, because a partition may get other owners while it waits for its turn.
        foreach (var partition in due.Where(partition => IsComparable(node, partition)))
        {
            var result = await CompareAsync(node, partition, services.CompareRateLimit, stop);
            if (!result.IsFinished)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The time until a partition must be compared with a node; zero or less if that is due now.</summary>
    private TimeSpan TimeUntilDue(string node, long partition)
    {
        if (LastComparison(node, partition) is not { } last)
        {
            return TimeSpan.Zero;
        }

        // The owners or this node's disk have changed since.
        if (
            last.ReplicaSetVersion != services.ReplicasOf(partition).Version
            || last.Disk != services.Local.Open().Origin
        )
        {
            return TimeSpan.Zero;
        }

        // RequestComparison was called after the last comparison began, which may already have passed the missed rows.
        if (last.StartedAt <= _requestedAt.GetValueOrDefault(node))
        {
            return TimeSpan.Zero;
        }

        // One way means that the other replica rejected the rows that it was sent, as on a low disk. Try again soon.
        var every = services.Options.CompareEvery;
        var interval = last.Result.IsOneWay && _retryDelay < every ? _retryDelay : every;
        return interval - services.Time.GetElapsedTime(last.EndedAt);
    }

    /// <summary>Whether the other replica reported in the last comparison that it may still lack rows.</summary>
    private bool DidOtherLackRows(string node, long partition) =>
        LastComparison(node, partition) is { Result.Completeness: not Completeness.Complete };

    /// <summary>
    /// Whether the other replica has been filled since the last comparison, and so may have rows that this one lacks.
    /// </summary>
    /// <remarks>
    /// For example, B has lost its disk, and A compares with it while it is still empty. B then fetches its rows from
    /// C. Only another comparison with B brings those rows to A.
    /// </remarks>
    private async ValueTask<bool> WasOtherFilledSinceAsync(string node, long partition, CancellationToken stop)
    {
        if (LastComparison(node, partition) is not { } last || last.Result.Completeness == Completeness.Complete)
        {
            return false;
        }

        // Every response reports its replica's completeness, which rises as that is filled. So a ping is enough.
        var responses = await services.Peers.RequestAllAsync(
            node,
            [ReplicaRequest.ForTable(ReplicaRequestKind.Ping, partition)],
            stop
        );
        return responses is [var response] && response.Completeness > last.Result.Completeness;
    }

    /// <summary>How much is left of an idle period; nothing if its inputs have changed.</summary>
    private TimeSpan TimeLeft(IdlePeriod? idle, object inputs) =>
        idle is not null && idle.Inputs.Equals(inputs)
            ? idle.Length - services.Time.GetElapsedTime(idle.Since)
            : TimeSpan.Zero;

    /// <summary>
    /// What can make a comparison with a node due early. Only the equality of two of these matters. <c>Shared</c>
    /// changes with the tables, their layouts, the members and this node's disk.
    /// </summary>
    private readonly record struct NodeInputs(
        JobInputs Shared,
        bool IncludesVoterTables,
        long RequestedAt,
        long Invalidations
    );

    /// <summary>The same for a single table. Only a placed one has a layout, and depends on the other's disk.</summary>
    private readonly record struct TableInputs(
        TableLayout? Layout,
        ulong OtherDisk,
        ulong LocalDisk,
        long MembersVersion,
        long RequestedAt,
        long Invalidations
    );

    /// <summary>A time in which no comparison is due.</summary>
    /// <param name="Inputs">The node's or the table's inputs. The period ends early if they change.</param>
    /// <param name="Since">The timestamp of its start.</param>
    private sealed record IdlePeriod(object Inputs, long Since, TimeSpan Length)
    {
        public IdlePeriod AtMost(TimeSpan length) => length < Length ? this with { Length = length } : this;
    }
}
