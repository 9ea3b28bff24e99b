using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl site check</c>: says whether this site could take over from another.</summary>
internal sealed class SiteCheckCommand(Terminal terminal, GlobalOptions globals)
{
    private readonly SiteChecker _checker = new(terminal, globals);

    internal Command Create(Argument<string> name)
    {
        var command = _checker.WithOptions(
            new Command(
                "check",
                "Lists the tables, indexes, tokens, issuers and subscriptions of another site that this one "
                    + "lacks.\n"
                    + "The exit code is 8 if there are any, and 4 if replication from that site is stalled."
            )
            {
                name,
            }
        );
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                (context, client) => RunAsync(context, client, context.Parsed.GetRequiredValue(name))
            )
        );
        return command;
    }

    internal static int FailAsUnknown(CommandContext context, SiteList sites, string name) =>
        name == sites.Name
            ? context.Fail(
                ExitCodes.Rejected,
                "same-name",
                $"{name} is this site: specify the name of the other site",
                "Run the command at the site that takes over: --endpoints URL"
            )
            : context.Fail(ExitCodes.NotFound, "not-found", $"there is no site '{name}'");

    private async Task<int> RunAsync(CommandContext context, RaftClusterClient client, string name)
    {
        var sites = await client.Sites.ListAsync(context.Cancellation);
        if (sites.Name is not { } self || sites.Items.FirstOrDefault(one => one.Name == name) is not { } site)
        {
            return FailAsUnknown(context, sites, name);
        }

        var mayCreate = _checker.IsCreateGiven(context);
        var result = await _checker.CompareAsync(context, client, self, site, target: self, mayCreate);
        if (result.Failure is { } failure)
        {
            return context.Fail(failure);
        }

        if (result.Open is { Count: > 0 } open)
        {
            return context.Fail(
                ExitCodes.ReplicasDiffer,
                "sites-differ",
                $"{self} lacks {open.Count} of the objects of {name}",
                SiteGap.HintFor(open)
            );
        }

        if (site.Waits is { } why)
        {
            return context.Fail(ExitCodes.Unavailable, "link-waits", $"the link to {name} is stalled: {why}");
        }

        if (site.Copying is not null && await _checker.AwaitCopiesAsync(context, client, name) is { } stalled)
        {
            return context.Fail(ExitCodes.Unavailable, "link-waits", $"{self} has not caught up: {stalled}");
        }

        if (!context.Json)
        {
            await terminal.Out.WriteLineAsync(
                $"{self} can take over from {name}; {FailoverPlan.LagOf(site with { Copying = null })}"
            );
        }

        return ExitCodes.Ok;
    }
}
