using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Serves the operator's requests about placed tables. A placed table is a table without a leader that splits its rows
/// into partitions, and stores each on only some members, its owners. A member's weight is its share of the partitions,
/// and the owners of one partition are spread over zones. A move gives a partition to other owners.
/// </summary>
internal static class PlacementRequests
{
    /// <summary>Responds with a table's placement. If no leader can confirm it, this node's view is used.</summary>
    public static async ValueTask ReportAsync(RequestContext request, string name, bool includesLayout)
    {
        if (RequestAccess.CheckRight(request, Right.Read) is { } forbidden)
        {
            await request.RespondAsync(new Result.Rejected(forbidden));
            return;
        }

        var table = await RequestRouter.FindNewestAsync(request, name);
        if (CheckPlaced(name, table) is { } problem)
        {
            await request.RespondAsync(new Result.Rejected(problem));
            return;
        }

        // There is no report if the table was dropped meanwhile.
        var report = await request.Node.Get<LeaderlessNode>().Placement.ReportAsync(table!, request.Aborted);
        await request.RespondAsync(
            report is not null
                ? new PlacementFound(report, includesLayout)
                : new Result.Rejected(TableChecks.Absent(name))
        );
    }

    /// <summary>Responds with the owners of a row's partition, as this node knows them.</summary>
    public static async ValueTask LocateAsync(RequestContext request, string name, byte[] key)
    {
        if (RequestAccess.CheckKeys(request, TouchedKeys.Row(name, key, writes: false)) is { } forbidden)
        {
            await request.RespondAsync(new Result.Rejected(forbidden));
            return;
        }

        // Query the leader only if this node does not know the table, which may have just been created.
        var table = RequestRouter.Leaderless(request.Node, name) ?? await RequestRouter.FindNewestAsync(request, name);
        if (CheckPlaced(name, table) is { } problem)
        {
            await request.RespondAsync(new Result.Rejected(problem));
            return;
        }

        // Locate finds nothing if the table was dropped meanwhile.
        await request.RespondAsync(
            request.Node.Get<LeaderlessNode>().Placement.Locate(table!, key) is { } found
                ? new HoldersFound(found.Partition, found.Layout, found.StandIns)
                : new Result.Rejected(TableChecks.Absent(name))
        );
    }

    /// <summary>Sets a member's zone or weight, on the leader.</summary>
    public static ValueTask SetMemberAsync(RequestContext request, string id, string? zone, int? weight, byte[] body) =>
        RunOnLeaderAsync(
            request,
            body,
            async (placement, cancellation) =>
            {
                if (ClusterRequests.MemberOf(request.Node, id) is null)
                {
                    return new Result.Declined(
                        new Problem(ProblemCode.NoSuchMember, $"{id} is not a member; nothing was done")
                    );
                }

                if (request.Node.Consensus.Status.Members.Any(one => one.Member.Id == id && one.Configured.IsReplica))
                {
                    var detail = $"{id} is a read replica, which stores no partitions; nothing was done";
                    return new Result.Declined(new Problem(ProblemCode.NotSupported, detail));
                }

                if (weight is { } newWeight && placement.RejectWeight(id, newWeight) is { } why)
                {
                    return new Result.Declined(
                        new Problem(ProblemCode.WouldLoseQuorum, $"{why}; nothing was done", "weight")
                    );
                }

                var proposal = await placement.SetAsync(id, zone, weight, cancellation);
                return ResultOfProposal(
                    proposal,
                    new Result.MembersListed(ClusterRequests.Members(request.Node), IsAdded: false)
                );
            }
        );

    /// <summary>Pauses or resumes partition moves, on the leader.</summary>
    public static ValueTask PauseAsync(RequestContext request, bool isPaused, byte[] body) =>
        RunOnLeaderAsync(
            request,
            body,
            async (placement, cancellation) =>
                ResultOfProposal(await placement.PauseAsync(isPaused, cancellation), new MovesPaused(isPaused))
        );

    /// <summary>
    /// Accepts the loss of unreachable disks: the leader continues with those that respond, and then compares them. The
    /// comparison reads the whole table, so only the client's disconnect cancels the work, and no deadline does.
    /// </summary>
    public static ValueTask AcceptLossAsync(RequestContext request, Table table) =>
        RunOnLeaderAsync(
            request,
            body: [],
            async (placement, _) =>
                await placement.AcceptLossAsync(table, request.Aborted)
                    ? new ReplicasCompared(
                        table.Name,
                        await request.Node.Get<LeaderlessNode>().Admin.CompareAsync(table, request.Aborted)
                    )
                    : new Result.Rejected(
                        new Problem(ProblemCode.NoLeader, "the leader could not commit the new partition owners: retry")
                        {
                            Retryable = true,
                        }
                    )
        );

    /// <summary>Sends rows of a backup to their owners, through the leader.</summary>
    public static ValueTask LoadAsync(RequestContext request, byte[] body)
    {
        var rows = new List<StoredReplicaRow>();
        ReadOnlySpan<byte> rest = body;
        while (ReplicaDump.ReadNext(ref rest) is { } row)
        {
            rows.Add(row);
        }

        if (!rest.IsEmpty || rows.Count == 0)
        {
            return request.RejectAsync(
                Problem.Malformed("body", "the body must contain rows of a backup, as 'raftctl backup load' sends them")
            );
        }

        return RunOnLeaderAsync(
            request,
            body,
            async (placement, cancellation) =>
            {
                if (placement.RejectBackup(rows) is { } why)
                {
                    return new Result.Declined(Problem.Malformed("body", $"{why}; nothing was loaded"));
                }

                return await placement.LoadAsync(rows, cancellation) is { } count
                    ? new RowsLoaded(count)
                    : new Result.Rejected(
                        new Problem(
                            ProblemCode.TooFewCopies,
                            "too few replicas have accepted these rows: send them again"
                        )
                        {
                            Retryable = true,
                        }
                    );
            }
        );
    }

    // Checks the admin right, and runs a change on the leader, forwarding the request if needed.
    private static ValueTask RunOnLeaderAsync(
        RequestContext request,
        byte[] body,
        Func<Placement, CancellationToken, Task<Result?>> decide
    )
    {
        if (RequestAccess.CheckRight(request, Right.Admin) is { } forbidden)
        {
            return request.RejectAsync(forbidden);
        }

        if (request.Node.Leaderless is null)
        {
            return request.RejectAsync(new Problem(ProblemCode.NotSupported, "this node serves no leaderless tables"));
        }

        return LeaderPath.RunAsync(
            request,
            async (_, cancellation) =>
                // A new leader may not yet have applied what its predecessor acknowledged, so first wait as for a
                // linearizable read.
                await request.Node.Gate.ConfirmAsync(cancellation) == ReadGateResult.Open
                    ? await decide(request.Node.Get<LeaderlessNode>().Placement, cancellation)
                    : new Result.Declined(),
            body
        );
    }

    // A null proposal means that nothing had to be written.
    private static Result ResultOfProposal(Proposal? proposal, Result done) =>
        proposal switch
        {
            null or Proposal.Done => done,
            Proposal.NotLeader => new Result.Declined(),
            _ => new Result.Declined(Rejections.OfProposal(proposal, isRetryable: true)!),
        };

    private static Problem? CheckPlaced(string name, Table? table) =>
        table switch
        {
            null => TableChecks.Absent(name),
            { Definition.Leaderless.Partitions: > 0 } => null,
            _ => Problem.Malformed(
                "table",
                $"{name} is not sharded: {(table.Definition.Leaderless is null ? "every member" : "every voter")} has "
                    + "all of its rows. A sharded table is created with {\"leaderless\":{\"n\":3}}"
            ),
        };
}
