using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl member remove</c>: removes a member, and waits while its data moves to the others. That applies to placed
/// tables, whose partitions are each stored on only some members.
/// </summary>
/// <remarks>
/// A removal has three stages: the leader sets the member's weight to 0, its partitions move, and it hands off its last
/// rows. Only then does the request succeed. That can take longer than a call's timeout, so this repeats the request,
/// and polls the tables' placement to show the progress and to notice when there is none.
/// </remarks>
internal sealed class MemberRemoval(CommandContext context, RaftClusterClient client, string id)
{
    internal const string InProgressCode = "change-in-progress";

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The result of the last poll; null if it failed, or the member is not leaving any placed table.
    /// </summary>
    private volatile RemovalProgress? _progress;

    /// <summary>Whether to remove the member even if it does not respond.</summary>
    internal bool IsDead { get; init; }

    /// <summary>Whether it succeeds if there is no such member.</summary>
    internal bool MayBeAbsent { get; init; }

    /// <summary>Retries the removal while the moves make progress, unless the user specified a timeout.</summary>
    internal async Task<MembershipInfo> RunAsync()
    {
        try
        {
            return await new ProgressLine(context.Terminal).WhileAsync(RemoveAsync(), Describe);
        }
        catch (RaftClusterException failed) when (MayBeAbsent && failed.Code == "no-such-member")
        {
            return await client.Members.ListAsync(context.Cancellation);
        }
        catch (RaftClusterException failed) when (IsUnanswered(failed) && _progress is { WaitsFor: [_, ..] } polled)
        {
            // The wait may have ended since that poll, and an attempt with an unknown outcome then removed the member.
            var current = failed is OutcomeUnknownException ? await PollAsync() : polled;
            if (current is not { WaitsFor: [_, ..] } blocked)
            {
                throw;
            }

            // Polling worked, so the leader is reachable. The last attempt timed out because the removal waits for
            // these members, which is more useful to report than the timeout. The member's weight is 0 already.
            var detail =
                $"the removal of {id} waits for {string.Join(", ", blocked.WaitsFor)}: "
                + string.Join("; ", blocked.Warnings);
            throw new OutcomeUnknownException(
                new Problem
                {
                    Status = 409,
                    Code = InProgressCode,
                    Detail = detail,
                },
                endpoint: null
            );
        }
        catch (RaftClusterException failed) when (IsUnanswered(failed) && _progress is { } progress && !context.Json)
        {
            // The error says only that an attempt timed out. Tell the user how far the removal has come.
            await context.Terminal.Error.WriteLineAsync(
                progress.Partitions == 0
                    ? $"raftctl: {id} is still transferring its last rows to other members; see 'raftctl table "
                        + "copies TABLE'."
                    : $"raftctl: {id} still holds {Plural.Of(progress.Partitions, "partition")}; "
                        + "see 'raftctl table placement TABLE'."
            );
            throw;
        }
    }

    private static MemberShare? Find(TablePlacement table, string node) =>
        table.Members.FirstOrDefault(member => member.Node == node);

    private string Describe() =>
        _progress switch
        {
            null => $"removing {id}",
            { WaitsFor: [_, ..] nodes } => $"removing {id}: it waits for {string.Join(", ", nodes)}",
            { Partitions: 0 } => $"removing {id}: transferring its last rows",
            var progress => $"removing {id}: it holds {Plural.Of(progress.Partitions, "partition")}",
        };

    private async Task<MembershipInfo> RemoveAsync()
    {
        while (true)
        {
            var before = _progress;
            var removing = IsDead
                ? client.Members.RemoveDeadAsync(id, context.Cancellation)
                : client.Members.RemoveAsync(id, context.Cancellation);
            // Poll the progress while the request is open, but stop waiting for a poll once the request ends.
            while (!await removing.CompletesWithinAsync(_pause))
            {
                await Task.WhenAny(removing, PollAsync());
            }

            try
            {
                return await removing;
            }
            catch (RaftClusterException failed) when (!context.IsTimeoutSpecified && MayBeUnderWay(failed))
            {
                // Start over unless the moves are stuck.
                _ = await PollAsync();
                if (_progress is not { } now || now.IsStuckSince(before))
                {
                    throw;
                }
            }
        }
    }

    /// <summary>
    /// Whether a failure may only mean that the removal needs more time. The leader rejects it until the member has
    /// handed off its rows, and the client retries until its timeout. Its last attempt may end in any of these ways.
    /// </summary>
    private static bool MayBeUnderWay(RaftClusterException failed) =>
        IsUnanswered(failed) || failed.Code == InProgressCode;

    /// <summary>Whether the failure lacks the leader's own word on what the removal waits for.</summary>
    private static bool IsUnanswered(RaftClusterException failed) =>
        failed is (OutcomeUnknownException or ClusterUnavailableException) and not { Code: InProgressCode };

    private async Task<RemovalProgress?> PollAsync()
    {
        try
        {
            var tables = await client.Tables.ListAsync(cancellation: context.Cancellation);
            var placed = await Task.WhenAll(
                tables
                    .Where(table => table.Leaderless?.Partitions is not null)
                    .Select(table => client.Tables.GetPlacementAsync(table.Name!, context.Cancellation))
            );
            // The leader starts a removal by setting the weight of the member to 0, which moves its partitions away.
            var leaving = Array.FindAll(placed, table => Find(table, id) is { Weight: 0 });
            return _progress =
                leaving.Length == 0
                    ? null
                    : new RemovalProgress(
                        leaving.Sum(table => Find(table, id)!.Partitions),
                        Array.Exists(leaving, table => table.Moving > 0 && Find(table, id)!.Partitions > 0),
                        [.. leaving.SelectMany(table => table.WaitsFor ?? []).Distinct()],
                        [.. leaving.SelectMany(table => table.Warnings).Distinct()]
                    );
        }
        catch (RaftClusterException)
        {
            // The removal's own response says what is wrong.
            return _progress = null;
        }
    }

    /// <summary>
    /// The progress of the removal: how many partitions the member still stores, whether any are moving, and which
    /// members hold it up.
    /// </summary>
    private sealed record RemovalProgress(int Partitions, bool IsMoving, string[] WaitsFor, string[] Warnings)
    {
        /// <summary>
        /// Whether the removal has made no progress. The final hand-off may take as long as the moves did, so it counts
        /// as stuck only if it keeps waiting for the same member.
        /// </summary>
        public bool IsStuckSince(RemovalProgress? before)
        {
            if (before is null || IsMoving)
            {
                return false;
            }

            return Partitions > 0 ? Partitions >= before.Partitions : WaitsFor.Intersect(before.WaitsFor).Any();
        }
    }
}
