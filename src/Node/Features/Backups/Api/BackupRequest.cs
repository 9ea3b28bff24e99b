using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Features.Backups;

/// <summary>Makes a backup of this node's rows for a caller.</summary>
internal static class BackupRequest
{
    private const string Since = "since";

    /// <summary>Responds with an incremental backup, or with a full one if <paramref name="since"/> is null.</summary>
    /// <param name="since">The revision after which the incremental backup starts.</param>
    public static async ValueTask RunAsync(RequestContext request, long? since)
    {
        if (RequestAccess.CheckRight(request, Right.Admin) is { } forbidden)
        {
            await request.RejectAsync(forbidden);
            return;
        }

        using var deadline = Deadline.Start(request.Options.Wait, request.Node);
        if (await WaitUntilFreshAsync(request, deadline) is { } stale)
        {
            await request.RejectAsync(stale);
            return;
        }

        if (!request.Node.Get<BackupSource>().TryEnter())
        {
            await request.RejectAsync(
                new Problem(
                    ProblemCode.Overloaded,
                    $"{BackupSource.MaxConcurrent} backups of this node are already in progress; retry when one has "
                        + "finished"
                )
                {
                    Retryable = true,
                }
            );
            return;
        }

        try
        {
            // These options concern the tables without a leader. With IsLocal, their rows may come from fewer replicas
            // than a majority.
            await PrepareAndRespondAsync(
                request,
                since,
                new LeaderlessBackupOptions(IsLocal: request.Options.Consistency == ReadConsistency.Local),
                deadline
            );
        }
        finally
        {
            request.Node.Get<BackupSource>().Leave();
        }
    }

    private static async ValueTask PrepareAndRespondAsync(
        RequestContext request,
        long? since,
        LeaderlessBackupOptions options,
        Deadline deadline
    )
    {
        Problem? problem = null;
        PreparedBackup? backup;
        try
        {
            if (!options.IsLocal)
            {
                await request.Node.Get<BackupSource>().AdvanceLogAsync(deadline.Remaining / 2, request.Aborted);
            }

            if (since is { } revision)
            {
                // The change log lacks the tables without a leader, so an increment gets their rows separately.
                var leaderlessRows = await request
                    .Node.Get<BackupSource>()
                    .GatherLeaderlessRowsAsync(request.Aborted, options);
                problem = PrepareIncrement(request, revision, leaderlessRows, out backup);
            }
            else
            {
                backup = await request.Node.Get<BackupSource>().PrepareFullAsync(request.Aborted, options);
                await WaitForCheckAsync(backup, deadline.Remaining, request);
            }
        }
        catch (Exception exception) when (request.Node.Get<BackupSource>().HandleFailure(exception))
        {
            await request.RejectAsync(new Problem(ProblemCode.BackupFailed, exception.Message) { Retryable = true });
            return;
        }

        if (backup is null)
        {
            await request.RejectAsync(problem!);
            return;
        }

        using (backup)
        {
            await request.RespondAsync(new BackupReady(backup));
        }
    }

    /// <summary>
    /// Damage that is found before the first byte lets every client ask another node, also one that can't take back
    /// what it has written. But a client waits only so long, so the check of a large store goes on while it is sent.
    /// </summary>
    private static async Task WaitForCheckAsync(PreparedBackup backup, TimeSpan wait, RequestContext request)
    {
        try
        {
            await backup.Verified.WaitAsync(wait, request.Node.Time, request.Aborted);
        }
        catch (TimeoutException)
        {
            // The backup gets its end only once the check has passed.
        }
        catch
        {
            backup.Dispose();
            throw;
        }
    }

    /// <returns>The error if this node can't build on that revision; otherwise null.</returns>
    private static Problem? PrepareIncrement(
        RequestContext request,
        long since,
        BackupReplicas? leaderlessRows,
        out PreparedBackup? backup
    )
    {
        backup = request.Node.Get<BackupSource>().PrepareIncrement(since, leaderlessRows, out var rejection);
        if (rejection is null)
        {
            return null;
        }

        // The revision is either too old, and then the rejection has the oldest one that is retained, or too new.
        backup = null;
        if (rejection.Oldest is { } oldest)
        {
            return new Problem(
                ProblemCode.Compacted,
                $"revision {since} was compacted, or is from before a restore or recovery; the oldest "
                    + $"revision that an incremental backup can build on is {oldest}: take a full backup",
                Since
            )
            {
                OldestRevision = oldest,
            };
        }

        return Problem.Malformed(
            Since,
            $"since: revision {since} has not happened yet; this node is at revision {rejection.Revision}"
        );
    }

    /// <summary>Waits until this replica is as fresh as the caller requires. Returns the error, or null.</summary>
    private static async ValueTask<Problem?> WaitUntilFreshAsync(RequestContext request, Deadline deadline)
    {
        var node = request.Node;
        var options = request.Options;
        if (node.Consensus.Leadership.IsRebuilding)
        {
            return new Problem(
                ProblemCode.NotCaughtUp,
                "this node is being rebuilt from the other members, and has no complete replica yet"
            )
            {
                Retryable = true,
            };
        }

        return await node.Gate.OpenAsync(options.ReadFreshness, deadline.Token) switch
        {
            ReadGateResult.Open
                when options.Consistency == ReadConsistency.Local && node.Get<BackupSource>().LacksEarlierWrites() =>
                new Problem(
                    ProblemCode.NotCaughtUp,
                    "this node's log has writes from before its last start that it can't apply until there is a "
                        + "leader, so a backup would lack them: start a majority of the nodes, or stop the node and "
                        + "run 'raftctl recover' on a copy of its data directory"
                )
                {
                    Retryable = true,
                },
            ReadGateResult.Open
                when options.Consistency != ReadConsistency.Linearizable && node.Get<BackupSource>().HasNeverCaughtUp =>
                new Problem(
                    ProblemCode.NotCaughtUp,
                    "this node started with an empty data directory and has not caught up since, so a backup would "
                        + "lack the cluster's rows: take it from a node that has kept its data"
                )
                {
                    Retryable = true,
                },
            ReadGateResult.Open => null,
            ReadGateResult.NoLeader => new Problem(
                ProblemCode.NoLeader,
                "no leader could be confirmed in time, so it is unknown whether this replica has all acknowledged "
                    + "writes; send Raft-Consistency: local to back it up as it is"
            )
            {
                Retryable = true,
            },
            _ => new Problem(
                ProblemCode.NotCaughtUp,
                "this replica did not catch up to the requested consistency level in time"
            )
            {
                Retryable = true,
            },
        };
    }
}
