using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl member replace</c>: adds a member, waits until it votes, and removes another. A repeated command
/// continues where the last one stopped.
/// </summary>
internal sealed class MemberReplacement(CommandContext context, RaftClusterClient client, string oldMember)
{
    /// <summary>Whether to remove the old member even if it does not respond.</summary>
    internal bool IsDead { get; init; }

    /// <summary>Whether it succeeds if the replacement is already complete.</summary>
    internal bool MayBeDone { get; init; }

    internal async Task<MembershipInfo> RunAsync(NewMember replacement, TimeSpan within)
    {
        var listed = await client.Members.ListAsync(context.Cancellation);
        var members = listed.Members;
        var newVotes = members.Any(member => member.Id == replacement.Id && member.Role == "voter");
        if (MayBeDone && newVotes && members.All(member => member.Id != oldMember))
        {
            return listed;
        }

        if (Validate(members, replacement.Id) is { } why)
        {
            throw new ArgumentException(why);
        }

        await client.Members.AddAsync(replacement, context.Cancellation);
        await AwaitVoteAsync(replacement.Id, within);
        try
        {
            return await new MemberRemoval(context, client, oldMember) { IsDead = IsDead }.RunAsync();
        }
        catch (RaftClusterException failed) when (failed.Code != "no-such-member")
        {
            throw new UnfinishedReplacementException(DescribeHalfDone(Failure.Of(failed)!, replacement.Id));
        }
    }

    /// <summary>The removal's own error says that nothing was done, but the cluster has one more voter.</summary>
    private Failure DescribeHalfDone(Failure removal, string replacement)
    {
        var state = removal.Outcome == Outcome.Unknown ? "may still be" : "is still";
        var hint =
            $"Repeat the command to finish the replacement. 'raftctl member remove {oldMember}' does that too, and "
            + "says what it waits for.";
        return removal with
        {
            Message = $"{replacement} is a voter now, but {oldMember} {state} a member ({removal.Code})",
            Hint = IsDead ? hint : $"{hint} If {oldMember} is permanently lost, add --dead.",
        };
    }

    /// <summary>
    /// Returns why one member can't replace another; null if it can.
    /// </summary>
    private string? Validate(IReadOnlyList<ListedMember> members, string replacement)
    {
        var voters = members.Count(member => member.Role == "voter");
        if (members.All(member => member.Id != oldMember))
        {
            return $"There is no member {oldMember}.";
        }

        if (oldMember == replacement)
        {
            return $"{oldMember} can't replace itself: give the new node another name. If only its disk was lost, "
                + $"run 'raftctl member remove {oldMember}' and 'raftctl member add {oldMember}', then start it "
                + "with an empty directory and --join.";
        }

        // The replacement votes already if an interrupted command is repeated: 3 voters have become 4, and go back
        // to 3. But from 3 voters to 2, the user has probably named an ordinary member by mistake. The two cases
        // differ in whether the removal costs fault tolerance: n voters tolerate (n - 1) / 2 failures.
        var votesAlready = members.Any(member => member.Id == replacement && member.Role == "voter");
        var losesFaultTolerance = (voters - 2) / 2 < (voters - 1) / 2;
        if (votesAlready && losesFaultTolerance)
        {
            return $"{replacement} is already a voter, and can't be a replacement: specify a new node. 'raftctl "
                + $"member remove {oldMember}' only removes {oldMember}.";
        }

        return null;
    }

    private async Task AwaitVoteAsync(string id, TimeSpan within)
    {
        var poller = new Poller(context, TimeSpan.FromMilliseconds(500), within);
        await context.Terminal.Error.WriteLineAsync(
            $"{id} is a member now; waiting until it has caught up and votes, "
                + $"{Durations.Short(within)} at most. If it does not run yet, "
                + $"start it with --join {context.Nodes[0].GetLeftPart(UriPartial.Authority)}."
        );
        do
        {
            var members = await client.Members.ListAsync(context.Cancellation);
            var replacement = members.Members.FirstOrDefault(member => member.Id == id);
            if (replacement is { Role: "voter" })
            {
                return;
            }

            // The node's own --promote is in effect if it joined first.
            if (replacement is { Promote: "manual" or "never" })
            {
                _ = await client.Members.AlterAsync(id, new MemberChange { Promote = "auto" }, context.Cancellation);
            }
        } while (await poller.NextAsync());

        throw new RaftClusterException(
            $"{id} is a learner and did not catch up within {Durations.Short(within)}; nothing was "
                + "removed, and 'raftctl member list' shows its lag.",
            Outcome.NotApplied,
            endpoint: null,
            inner: null
        );
    }
}

internal sealed class UnfinishedReplacementException(Failure failure) : Exception(failure.Message)
{
    internal Failure Failure => failure;
}
