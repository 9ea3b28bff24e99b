using RaftCluster.Node.Consensus.CatchUp;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Makes this process exit if another one is running under its name. A node with new addresses finds that out before
/// it starts. One with the configured addresses checks in the background, so that a restart never waits;
/// <see cref="CloneGate"/> keeps it out meanwhile.
/// </summary>
internal sealed partial class NameClaim(
    ConsensusOptions options,
    CallerMembership members,
    ForkDetector forks,
    RollbackDetector rollbacks,
    Func<Member, IPeerLink> linkTo,
    Action<int, string> stop,
    TimeProvider time,
    ILogger logger
) : Background("search for a duplicate")
{
    private readonly Member? _listedAtStart = members.Find(options.Self.Id);
    private volatile bool _isDuplicate;

    public ProcessStamp Process { get; } = ProcessStamp.Draw(options.Self);

    // A copy of a single node calls nobody, so it may run beside its original.
    private ConfiguredMember? Listed =>
        members.Current is { Members.Length: > 1 } current ? current.Find(options.Self.Id) : null;

    /// <summary>If this node has new addresses, checks that it has moved, and is not a clone.</summary>
    /// <returns>Whether it may start; false for a clone, and after a cancellation.</returns>
    public async Task<bool> MayStartAsync(CancellationToken token)
    {
        if (Listed is not { } listed || listed.Member == options.Self)
        {
            return true;
        }

#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.MemberMutants.StartBesideOriginal))
        {
            return true;
        }
#endif
        try
        {
            // A node that has moved has all that it ever had. An outdated copy is probably a clone whose original is
            // restarting or partitioned.
            var started = time.GetTimestamp();
            var isOutdated = await SurveyAsync(token) && !listed.IsReplica;
#if CHAOS
            isOutdated &= !StateMachine.Mutant.Is(StateMachine.MemberMutants.DisplaceRestartingOriginal);
#endif
            if (isOutdated && !_isDuplicate)
            {
                Log.Waits(logger, (long)options.WaitForOriginal.TotalSeconds, listed.Id, listed.Member.Peer.ToString());
                while (!_isDuplicate && time.GetElapsedTime(started) < options.WaitForOriginal)
                {
                    await Task.Delay(options.ElectionTimeout, time, token);
                    await SurveyAsync(token);
                }
            }

            return !_isDuplicate;
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>Called when another node has found a different process at this member's address.</summary>
    public async ValueTask OnDuplicateReportedAsync(MembersReport sender, string message)
    {
        // After a fork, each side takes the other for the clone. The clone is the one that has left the address,
        // unless it has an original on its side.
        var isClone =
            (
                _listedAtStart is { } former
                && former != options.Self
                && sender.Lists(former)
                && !await forks.HasTakenOverAsync(sender)
            ) || (sender.Index >= members.Settled.Index && await forks.JudgeAsync(sender) == ForkVerdict.None);

        // A read replica whose name was taken joins again, and so waits until the name is free.
        if (isClone && Listed is not { IsReplica: true })
        {
            Exit(message);
        }
    }

    /// <summary>The process that responds under a member's name at its peer address; null for none.</summary>
    private async Task<ProcessStamp?> IdentifyAsync(Member member, CancellationToken token)
    {
        using var link = linkTo(member);
        return await link.IdentifyAsync().WaitAsync(token);
    }

    /// <summary>Like <see cref="IdentifyAsync"/>, but does not call itself, which a NAT may not allow.</summary>
    public async Task<ProcessStamp?> LocateAsync(Member member, CancellationToken token) =>
        member.Id == options.Self.Id && member.Peer == options.Self.Peer ? Process : await IdentifyAsync(member, token);

    protected override async Task RunAsync(CancellationToken token)
    {
        if (Listed?.Member is { } listed && await IdentifyAsync(listed, token) is { } found && found != Process)
        {
            Exit(ExclusionMessages.Duplicate(listed));
        }
    }

    /// <summary>Looks for the original, directly and through the voters, which may have a better route to it.</summary>
    /// <returns>Whether a voter has seen this member with more than its data directory has.</returns>
    private async Task<bool> SurveyAsync(CancellationToken token)
    {
        var voters = members.Current.Voters.Where(voter => voter.Id != options.Self.Id);
        var seen = Task.WhenAll(voters.Select(IntroduceAsync));
        await Task.WhenAll(RunAsync(token), seen);
        return (await seen).Any(rollbacks.IsBehind);

        async Task<LogMark> IntroduceAsync(ConfiguredMember voter)
        {
            using var link = linkTo(voter.Member);
            return await link.IntroduceAsync().WaitAsync(token);
        }
    }

    private void Exit(string message)
    {
        _isDuplicate = true;
        stop(ExitCode.JoinRejected, message);
    }

    private static partial class Log
    {
        [LoggerMessage(
            1341,
            LogLevel.Warning,
            "this node has new addresses and an outdated data directory, so it may be a clone. It waits {Seconds} s "
                + "for {Node} to return at {Address}, and then replaces it. To skip the wait, restart it with "
                + "--rebuild"
        )]
        public static partial void Waits(ILogger logger, long seconds, string node, string address);
    }
}
