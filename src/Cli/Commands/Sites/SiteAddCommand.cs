using System.CommandLine;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl site add</c>: links two clusters in both directions, and checks that they reach each other.
/// </summary>
internal static class SiteAddCommand
{
    private const int MaxPolls = 40;
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(100);

    internal static Option<string?> TheirTokenFile() =>
        new("--their-token-file")
        {
            Description =
                "An administrator's token of the other cluster, if it differs from this cluster's. "
                + "A context's token is never sent to URLs on the command line.",
            HelpName = "file",
        };

    /// <summary>Another site at URLs that the user has typed, which must not get the context's token.</summary>
    internal static Target OtherSiteAt(List<Uri> urls, CommandContext context) =>
        new([.. urls], context.Saved is { } saved ? saved with { TokenFile = null } : null);

    internal static Option<string?> TheirCa() =>
        new("--their-ca")
        {
            Description = "The CA of the other cluster, if it differs from this cluster's.",
            HelpName = "file",
        };

    internal static Command Create(Terminal terminal, GlobalOptions globals, Argument<string> name)
    {
        var urls = new Argument<string[]>("url")
        {
            Description = "The HTTP API URLs of one or more nodes of the other cluster.",
            Arity = ArgumentArity.OneOrMore,
        };
        var back = new Option<string[]>("--back")
        {
            Description =
                "The URLs at which the other cluster reaches this one, if they differ from the members' URLs.",
            HelpName = "url",
        };
        var (token, authorities) = (TheirTokenFile(), TheirCa());
        var command = new Command(
            "add",
            "Links this cluster and another one, in both directions. Each must have a name: 'raftctl site name'."
        )
        {
            name,
            urls,
            back,
            token,
            authorities,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var siteName = context.Parsed.GetRequiredValue(name);
                    var theirs = new List<Uri>();
                    var ours = new List<Uri>();
                    var invalidUrl =
                        ParseUrls(context.Parsed.GetRequiredValue(urls), theirs)
                        ?? ParseUrls(context.Parsed.GetValue(back) ?? [], ours);
                    if (invalidUrl is not null)
                    {
                        return context.Fail(
                            ExitCodes.Usage,
                            "usage",
                            $"'{invalidUrl}' is not a valid node URL: use http://host:port"
                        );
                    }

                    using var other = new RaftClusterClient(
                        globals.ClientOptions(
                            context.Parsed,
                            terminal,
                            OtherSiteAt(theirs, context),
                            context.Parsed.GetValue(token),
                            context.Parsed.GetValue(authorities)
                        )
                    );
                    return await CheckAndLinkAsync(context, terminal, client, other, siteName, theirs, ours);
                }
            )
        );
        return command;
    }

    /// <summary>
    /// Checks the names of this cluster (<paramref name="client"/>) and the other, registers each at the other, and
    /// waits briefly for both links. <paramref name="ours"/> is empty without <c>--back</c>.
    /// </summary>
    /// <returns>The exit code.</returns>
    private static async Task<int> CheckAndLinkAsync(
        CommandContext context,
        Terminal terminal,
        RaftClusterClient client,
        RaftClusterClient other,
        string siteName,
        List<Uri> theirs,
        List<Uri> ours
    )
    {
        var localSites = await client.Sites.ListAsync(context.Cancellation);
        SiteList remoteSites;
        try
        {
            remoteSites = await other.Sites.ListAsync(context.Cancellation);
        }
        catch (RaftClusterException failed)
        {
            return OfOtherSite(failed, siteName, "that you specified").Report(terminal, context.Json);
        }

        var theirAddress = theirs[0].GetLeftPart(UriPartial.Authority);
        if (CheckNames(context, localSites, remoteSites, siteName, theirAddress) is { } exitCode)
        {
            return exitCode;
        }

        string?[] leftOut =
        [
            await FindLeftTablesAsync(context, client, localSites, remoteSites),
            await FindLeftTablesAsync(context, other, remoteSites, localSites),
        ];

        // If all specified addresses are members', the link gets the other members' too. Any other address belongs to a
        // proxy or gateway, and the members' addresses may then be unreachable.
        var theirMembers = await MembersAsync(other, context.Cancellation);
        var urlsOfOtherSite = theirs.TrueForAll(theirMembers.Contains) ? theirs.Union(theirMembers) : theirs;
        await client.Sites.AddAsync(siteName, urlsOfOtherSite, context.Cancellation);

        var urlsOfThisSite = ours.Count > 0 ? ours : await MembersAsync(client, context.Cancellation);
        await other.Sites.AddAsync(localSites.Name!, urlsOfThisSite, context.Cancellation);

        // Both sites are registered now, so a link that does not work yet is only a warning.
        var warnings = await Task.WhenAll(
            WaitForLinkAsync(context, client, siteName),
            WaitForLinkAsync(context, other, localSites.Name!)
        );
        await terminal.Out.WriteLineAsync($"{localSites.Name} and {siteName} are linked");
        foreach (var warning in warnings.Concat(leftOut).OfType<string>())
        {
            await terminal.Error.WriteLineAsync($"raftctl: {warning}");
        }

        return ExitCodes.Ok;
    }

    /// <summary>
    /// Finds the tables that the new link will not replicate although one side expects it. For example, site A has run
    /// <c>site remove --lost</c> for B, which took B out of A's tables. Now B returns, and still lists those tables as
    /// shared with A. Here <paramref name="site"/> is A, and <paramref name="client"/> is A's client.
    /// </summary>
    /// <returns>The warning; null for none.</returns>
    private static async Task<string?> FindLeftTablesAsync(
        CommandContext context,
        RaftClusterClient client,
        SiteList site,
        SiteList returning
    )
    {
        var shared = returning.Items.FirstOrDefault(linked => linked.Name == site.Name)?.Tables ?? [];
        if (shared.Count == 0 || site.Items.Any(linked => linked.Name == returning.Name))
        {
            return null;
        }

        var left = (await client.Tables.ListAsync(cancellation: context.Cancellation))
            .Where(table => shared.Contains(table.Name!) && table.Sites?.Contains(returning.Name!) != true)
            .Select(static table => table.Name)
            .ToList();
        return left.Count == 0
            ? null
            : $"{site.Name} does not share these tables with {returning.Name}, so their rows are not "
                + $"replicated: {string.Join(", ", left)}. To copy such a table again, save its rows at "
                + $"{returning.Name}, unshare and drop it there, and run 'raftctl table share' at {site.Name}";
    }

    /// <summary>Rewrites a failure of the other site, because the usual hints name this cluster's options.</summary>
    internal static Failure OfOtherSite(RaftClusterException failed, string site, string whichUrls)
    {
        var failure = Failure.Of(failed)!;
        return failure with
        {
            Message = $"the site {site}: {failure.Message}",
            Hint = failed.Code is "unauthenticated" or "forbidden"
                ? $"Specify an administrator's token for {site} with --their-token-file."
                : Failure.OfMismatch(failed, $"URLs of {site}", "--their-ca")
                    ?? $"Check that the nodes of {site} run at the URLs {whichUrls}.",
        };
    }

    /// <summary>Adds the addresses to <paramref name="urls"/>. Each argument may have several, with commas.</summary>
    /// <returns>The first invalid address; null if all are valid.</returns>
    internal static string? ParseUrls(string[] specified, List<Uri> urls)
    {
        foreach (
            var text in specified.SelectMany(static text =>
                text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                    .DefaultIfEmpty(text)
            )
        )
        {
            if (
                !UrlText.TryParse(text, out var url)
                || url.Scheme is not ("http" or "https")
                || url.PathAndQuery != "/"
            )
            {
                return text;
            }

            urls.Add(url);
        }

        return null;
    }

    // Checks that both clusters have distinct, expected names. Returns the exit code of the failure, or null.
    private static int? CheckNames(
        CommandContext context,
        SiteList localSites,
        SiteList remoteSites,
        string siteName,
        string url
    )
    {
        if (localSites.Name is null)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "no-name",
                "this cluster has no site name",
                "Give it one first: raftctl site name eu"
            );
        }

        if (remoteSites.Name is null)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "no-name",
                $"the cluster at {url} has no site name",
                $"Give it one first: raftctl --endpoints {url} site name {siteName}"
            );
        }

        if (remoteSites.Name == localSites.Name)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "same-name",
                $"this cluster and the one at {url} are both called {localSites.Name}",
                "Each site needs a name of its own: raftctl site name NAME"
            );
        }

        if (remoteSites.Name != siteName)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "other-name",
                $"the cluster at {url} is called {remoteSites.Name}, not {siteName}"
            );
        }

        return CheckNameClash(context, localSites, remoteSites) ?? CheckNameClash(context, remoteSites, localSites);
    }

    /// <summary>
    /// Fails if a site is already linked with a different cluster that has the newcomer's name. The lineage, a site's
    /// first id, tells them apart. A link that has had no response knows none yet, and counts as the same cluster.
    /// </summary>
    private static int? CheckNameClash(CommandContext context, SiteList site, SiteList newcomer)
    {
        var hasClash = site.Items.Any(linked =>
            linked.Name == newcomer.Name && linked.Lineage is not null && linked.Lineage != newcomer.Lineage
        );
        if (!hasClash)
        {
            return null;
        }

        return context.Fail(
            ExitCodes.Rejected,
            "same-name",
            $"{site.Name} is linked with another cluster that is called {newcomer.Name}",
            $"Rename the new one. If it replaces a lost one, first run at {site.Name}: "
                + $"raftctl site remove {newcomer.Name}"
        );
    }

    private static async Task<List<Uri>> MembersAsync(RaftClusterClient client, CancellationToken cancellation) =>
        [
            .. (await client.Members.ListAsync(cancellation))
                .Members.Where(static member => !member.Replica)
                .Select(static member => member.Url)
                .OfType<Uri>(),
        ];

    /// <returns>Why the link still waits after some seconds; null when it works.</returns>
    private static async Task<string?> WaitForLinkAsync(CommandContext context, RaftClusterClient client, string site)
    {
        for (var polls = 0; ; polls++)
        {
            var sites = await client.Sites.ListAsync(context.Cancellation);
            var why = sites.Items.FirstOrDefault(other => other.Name == site)?.Waits;
            if (why is null || polls == MaxPolls)
            {
                return why is null ? null : $"{sites.Name} is not replicating from {site} yet: {why}";
            }

            await context.DelayAsync(_pollInterval);
        }
    }
}
