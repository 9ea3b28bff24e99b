using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Removes a member, and waits while its partitions of placed tables move to the others.</summary>
internal sealed class MemberRemoval(CommandContext context, RaftClusterClient client, string id)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(500);

    private volatile RemovalProgress? _progress;

    /// <summary>Whether to remove the member even if it does not respond.</summary>
    internal bool IsDead { get; init; }

    /// <summary>Retries the removal while the moves make progress, unless the user specified a timeout.</summary>
    internal async Task<MembershipInfo> RunAsync()
    {
        try
        {
            return await new ProgressLine(context.Terminal).WhileAsync(RemoveAsync(), Describe);
        }
        catch (RaftClusterException failed)
            when (failed is OutcomeUnknownException or ClusterUnavailableException
                && _progress is { WaitsFor: [_, ..] } blocked
            )
        {
            // The leader is reachable, and the last attempt timed out waiting for these members.
            throw new RaftClusterException(
                $"the removal of {id} waits for {string.Join(", ", blocked.WaitsFor)}: "
                    + string.Join("; ", blocked.Warnings),
                Outcome.NotApplied,
                endpoint: null,
                inner: failed
            );
        }
        catch (RaftClusterException failed)
            when (failed is OutcomeUnknownException or ClusterUnavailableException
                && _progress is { } progress
                && !context.Json
            )
        {
            // The timeout hit during an attempt, so the error does not show the earlier rejections.
            await context.Terminal.Error.WriteLineAsync(
                progress.Partitions == 0
                    ? $"raftctl: {id} still hands its last rows over; see 'raftctl table copies TABLE'."
                    : string.Create(
                        CultureInfo.InvariantCulture,
                        $"raftctl: {id} still holds {progress.Partitions} partitions; "
                            + $"see 'raftctl table placement TABLE'."
                    )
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
            { Partitions: 0 } => $"removing {id}: it hands its last rows over",
            var progress => string.Create(
                CultureInfo.InvariantCulture,
                $"removing {id}: it holds {progress.Partitions} partitions"
            ),
        };

    private async Task<MembershipInfo> RemoveAsync()
    {
        while (true)
        {
            var before = _progress;
            var removing = IsDead
                ? client.Members.RemoveDeadAsync(id, context.Cancellation)
                : client.Members.RemoveAsync(id, context.Cancellation);
            while (await Task.WhenAny(removing, Task.Delay(_pause)) != removing)
            {
                await Task.WhenAny(removing, PollAsync());
            }

            try
            {
                return await removing;
            }
            catch (RaftClusterException failed)
                when (!context.IsTimeoutSpecified
                    && failed
                        is OutcomeUnknownException
                            or ClusterUnavailableException
                            or { Code: "change-in-progress" }
                )
            {
                // The client retries a rejected removal, so its last attempt may end in any of these ways.
                await PollAsync();
                if (_progress is not { } now || now.IsStuckSince(before))
                {
                    throw;
                }
            }
        }
    }

    private async Task PollAsync()
    {
        try
        {
            var tables = await client.Tables.ListAsync(cancellation: context.Cancellation);
            var placed = await Task.WhenAll(
                tables
                    .Where(table => table.Leaderless?.Partitions is not null)
                    .Select(table => client.Tables.GetPlacementAsync(table.Name!, context.Cancellation))
            );
            var drained = Array.FindAll(placed, table => Find(table, id) is { Weight: 0 });
            _progress =
                drained.Length == 0
                    ? null
                    : new RemovalProgress(
                        drained.Sum(table => Find(table, id)!.Partitions),
                        Array.Exists(drained, table => table.Moving > 0 && Find(table, id)!.Partitions > 0),
                        [.. drained.SelectMany(table => table.WaitsFor ?? []).Distinct()],
                        [.. drained.SelectMany(table => table.Warnings).Distinct()]
                    );
        }
        catch (RaftClusterException)
        {
            // The removal's own response says what is wrong.
            _progress = null;
        }
    }

    /// <summary>
    /// The progress of the removal: how many partitions the member still stores, and whether any are moving.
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
