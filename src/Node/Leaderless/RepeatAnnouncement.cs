using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>Tells the replicas of a repeat, and asks what its earlier attempts did.</summary>
/// <seealso cref="AttemptLog"/>
internal sealed class RepeatAnnouncement(CopyParts parts)
{
    /// <summary>Announces a repeat.</summary>
    /// <param name="place">The row's place.</param>
    /// <param name="repetition">What the client knows.</param>
    /// <param name="options">The write's options, completed by the table's.</param>
    /// <param name="arrivedAt">The timestamp at which the repeat reached this node.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <returns>The repetition, with what a majority of the replicas adds to it.</returns>
    public async ValueTask<Repetition?> RunAsync(
        byte[] place, Repetition? repetition, RowOptions options, long arrivedAt, CancellationToken cancellation)
    {
        // Older nodes neither know the question nor name their attempts.
        if (repetition is null || options.Attempt is not { AgeMs: > 0 } attempt
            || parts.Layouts.Rows.StateVersion < EntryFormats.OfAnnouncedRepeats)
        {
            return repetition;
        }

        var partition = CopyKey.PartitionOf(place);
        var holders = parts.HoldersOf(partition);
        var quorum = options.QuorumOf(holders, isWrite: true).AtMostMajority;
        var waited = (long)parts.Time.GetElapsedTime(arrivedAt).TotalMilliseconds;
        var age = Math.Min(attempt.AgeMs, long.MaxValue - waited) + waited;
        byte[] question = [.. attempt.Encode(), .. BitConverter.GetBytes(age)];
        var request = new CopyRequest(CopyQuestion.Repeat, place, 0, question);

        // With small quorums the node that gets an earlier attempt may ask nobody, so all holders are told.
        foreach (var node in holders.Nodes.Where(node => node != parts.Options.Node))
        {
            BackgroundTasks.Forget("repeat", OnFailure.Log, parts.Peers.AskAsync(node, request, PeerChannel.CopyReads));
        }

        var round = new ReadRound(quorum, parts.Peers, request, parts.Own.Attempts.Announce(question));
        round.Start(ownCounts: true);
        using (round.EndWith(cancellation))
        {
            await round.Task.ConfigureAwait(false);
        }

        var answers = round.TakeRecords();
        var answered = answers.Index().Aggregate(0ul, (set, one) => one.Item is null ? set : set | (1ul << one.Index));
        var overlaps = repetition.HasOneKey && !quorum.IsSloppy && quorum.Needed >= holders.Majority
            && quorum.IsReachedBy(answered) && parts.HoldersOf(partition).Step == holders.Step;
        return overlaps ? Judge(repetition, [.. answers.OfType<ReadOnlyMemory<byte>>()]) : repetition;
    }

    private static Repetition Judge(Repetition repetition, List<ReadOnlyMemory<byte>> answers)
    {
        if (answers.TrueForAll(answer => answer.Span[0] == (byte)AttemptTrace.None))
        {
            // No earlier attempt has had its quorum, and none can get it any more.
            return new Repetition(RepeatKind.First);
        }

        long[] states =
        [
            .. answers.Where(answer => answer.Span[0] == (byte)AttemptTrace.Read)
                .Select(answer => BitConverter.ToInt64(answer.Span[1..])),
        ];
        return repetition with { StatesBefore = states, IsBeforeExact = states.Length == answers.Count };
    }
}
