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
            "Lets the cluster use the newest formats. Older releases can't run in it afterwards."
        );
        finish.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                FinishAsync,
                static options => options with { OnStateVersionRaised = null }
            )
        );
        return new Command("upgrade", "Finishes an upgrade.") { finish };
    }

    private static async Task<int> FinishAsync(CommandContext context, RaftClusterClient client)
    {
        MembershipInfo members;
        try
        {
            members = await client.Members.FinishUpgradeAsync(context.Cancellation);
        }
        catch (RaftClusterException old) when (old.Code is "not-supported" || old.Problem?.Status is 404)
        {
            // A release without this endpoint responds with 404. Otherwise the node's own message has the reason.
            return context.Fail(
                ExitCodes.Rejected,
                "not-supported",
                old.Problem is { Status: not 404, Detail: { } why }
                    ? why
                    : "a node runs an older release; nothing was done",
                "Start every member with the new release, and without --state-version. 'raftctl status' shows "
                    + "each member's version."
            );
        }

        await context.PrintAsync(
            new UpgradeLine(members.StateVersion),
            CliJson.Readable.UpgradeLine,
            $"the cluster uses the newest formats: state version {members.StateVersion}"
        );
        return ExitCodes.Ok;
    }
}

/// <summary>What <c>raftctl upgrade finish --json</c> prints.</summary>
internal sealed record UpgradeLine(int StateVersion);
