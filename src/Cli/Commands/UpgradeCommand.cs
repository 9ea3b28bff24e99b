using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl upgrade</c>: finishes an upgrade, after which the previous release can't be used.</summary>
internal static class UpgradeCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var finish = new Command(
            "finish",
            "Raises the state version, so that the cluster uses the newest formats. This rules out a rollback."
        );
        finish.SetAction(CommandContext.ClientAction(terminal, globals, FinishAsync));
        return new Command("upgrade", "Finishes an upgrade.") { finish };
    }

    private static async Task<int> FinishAsync(CommandContext context, RaftClusterClient client)
    {
        MembershipInfo members;
        try
        {
            members = await client.Members.FinishUpgradeAsync(context.Cancellation);
        }
        catch (RaftClusterException rejected) when (rejected.Problem is { Code: "not-supported", Detail: { } why })
        {
            return context.Fail(
                ExitCodes.Rejected,
                "not-supported",
                why,
                "Start every member with the new release, or with 0.8.0 and without --state-version to finish the "
                    + "upgrade to that one. 'raftctl status' shows each member's version."
            );
        }

        await context.PrintAsync(
            new UpgradeLine(members.StateVersion),
            CliJson.Readable.UpgradeLine,
            members.StateVersion > UpgradeState.Floor
                ? $"the cluster uses the newest formats: state version {members.StateVersion}; no rollback is possible"
                : $"the cluster has state version {members.StateVersion}, the newest of its leader's release. Run this "
                    + "command again once all nodes run this release"
        );
        return ExitCodes.Ok;
    }
}

/// <summary>What <c>raftctl upgrade finish --json</c> prints.</summary>
internal sealed record UpgradeLine(int StateVersion);
