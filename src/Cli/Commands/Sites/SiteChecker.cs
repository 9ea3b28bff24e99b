using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Compares the tables, indexes, tokens and subscriptions of two sites, for <c>raftctl site check</c>, <c>failover</c>
/// and <c>failback</c>, and owns the options for that. It reads both sites as an administrator, because a link's token
/// must not open another site's tokens and unshared tables. <see cref="SiteGaps"/> finds the differences.
/// </summary>
internal sealed class SiteChecker(Terminal terminal, GlobalOptions globals)
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _linkTimeout = TimeSpan.FromSeconds(30);

    private readonly Option<bool> _create = new("--create")
    {
        Description = "Copies the missing definitions, tokens and revocations. It copies no rows.",
    };
    private readonly Option<string[]> _ignore = new("--ignore")
    {
        Description =
            "Ignores an object or a kind of object, named as in the check's output, such as subscription/mail, or "
            + "index. May be repeated. Ignoring a revocation or a restriction leaves that access open at one site.",
        HelpName = "name",
    };
    private readonly Option<string[]> _urls = new("--their-endpoints")
    {
        Description = "The nodes of the other cluster, if the link's addresses can't be reached from here.",
        HelpName = "urls",
    };
    private readonly Option<string?> _token = SiteAddCommand.TheirTokenFile();
    private readonly Option<string?> _authorities = SiteAddCommand.TheirCa();

    internal Command WithOptions(Command command)
    {
        Array.ForEach<Option>([_create, _ignore, _urls, _token, _authorities], command.Add);
        _urls.Validators.Add(result =>
        {
            if (SiteAddCommand.ParseUrls(result.GetValueOrDefault<string[]>(), []) is { } invalid)
            {
                result.AddError($"'{invalid}' is not a valid node URL: use http://host:port");
            }
        });
        return command;
    }

    internal bool IsCreateGiven(CommandContext context) => context.Parsed.GetValue(_create);

    internal RaftClusterClient Connect(CommandContext context, SiteInfo site)
    {
        var (parsed, urls) = (context.Parsed, new List<Uri>());
        _ = SiteAddCommand.ParseUrls(parsed.GetValue(_urls) ?? [], urls);
        return new(
            globals.ClientOptions(
                parsed,
                terminal,
                urls.Count > 0 ? SiteAddCommand.OtherSiteAt(urls, context) : new([.. site.Urls], context.Saved),
                parsed.GetValue(_token),
                parsed.GetValue(_authorities)
            )
        );
    }

    /// <summary>Compares this site with another, creates what was asked for, and prints a line for each gap.</summary>
    /// <remarks><paramref name="target"/> is the one of the two sites that must have everything.</remarks>
    internal async Task<Result> CompareAsync(
        CommandContext context,
        RaftClusterClient client,
        string self,
        SiteInfo site,
        string target,
        bool mayCreate
    )
    {
        if (await RejectBelowFloorAsync(context, client, self) is { } ours)
        {
            return new(ours);
        }

        using var other = Connect(context, site);
        SiteContents there;
        try
        {
            var found = await other.Sites.ListAsync(context.Cancellation);
            if (found.Name != site.Name || found.Lineage != (site.Lineage ?? found.Lineage))
            {
                var message = $"the cluster that responds at the address of {site.Name} is not that site";
                return new(new Failure(ExitCodes.Rejected, "other-name", message, "Specify --their-endpoints."));
            }

            if (await RejectBelowFloorAsync(context, other, site.Name) is { } theirs)
            {
                return new(theirs);
            }

            var (copier, source) = target == self ? (client, site.Name) : (other, self);
            if (mayCreate && await AwaitCopiesAsync(context, copier, source) is { } why)
            {
                var message = $"{target} has not caught up: {why}";
                return new(new Failure(ExitCodes.Unavailable, "link-waits", message, "Repeat the command."));
            }

            there = await SiteContents.ReadAsync(site.Name, other, context.Cancellation);
        }
        catch (RaftClusterException failed)
        {
            return new(SiteAddCommand.OfOtherSite(failed, site.Name, "of the link, or specify --their-endpoints"));
        }

        var here = await SiteContents.ReadAsync(self, client, context.Cancellation);
        here = await here.WithRevocationsAsync(there, context.Cancellation);
        there = await there.WithRevocationsAsync(here, context.Cancellation);
        var (from, to) = target == self ? (there, here) : (here, there);
        var ignored = context.Parsed.GetValue(_ignore) ?? [];
        var open = new List<SiteGap>();
        foreach (var found in new SiteGaps(from, to, terminal.Time.GetUtcNow(), context.Cancellation).Find())
        {
            if (!ignored.Any(name => $"{found.Name}/".StartsWith($"{name}/", StringComparison.Ordinal)))
            {
                var gap = mayCreate && IsCreateGiven(context) ? await CreateAsync(found) : found;
                await PrintAsync(context, gap);
                open.AddRange(gap.IsOpen ? [gap] : []);
            }
        }

        return new(Failure: null) { Open = open };
    }

    /// <summary>
    /// Waits until a site has copied the shared tables. A new cluster takes the rows of the lost one for its own
    /// writes, so a subscription that began earlier would deliver them again.
    /// </summary>
    /// <returns>Why it gave up; null once the copies are complete.</returns>
    internal async Task<string?> AwaitCopiesAsync(CommandContext context, RaftClusterClient copier, string source)
    {
        var poller = new Poller(context, _poll, context.TimeoutOr(_linkTimeout));
        string? said = null;
        while (true)
        {
            var link = (await copier.Sites.ListAsync(context.Cancellation)).Items.FirstOrDefault(one =>
                one.Name == source
            );
            var works = link is { Reason: null or "definition" };
            if (link is null || (works && link.Copying is null))
            {
                return link is null ? $"it has no link to {source}" : null;
            }

            if (works)
            {
                poller.Restart();
            }

            if (link.Copying is { } table && table != said && !context.Json && !poller.HasExpired)
            {
                said = table;
                await terminal.Error.WriteLineAsync($"raftctl: waiting for the copy of {table}");
            }

            if (!await poller.NextAsync())
            {
                return $"its link to {source} is stalled: {link.Waits}";
            }
        }
    }

    private static async Task<SiteGap> CreateAsync(SiteGap gap)
    {
        try
        {
            await (gap.Create?.Invoke() ?? Task.CompletedTask);
            return gap.Create is null ? gap : gap with { State = SiteGap.Created };
        }
        catch (RaftClusterException failed)
        {
            return gap with { Detail = $"it can't be created: {failed.Message}", Create = null };
        }
    }

    private static Task PrintAsync(CommandContext context, SiteGap gap) =>
        context.PrintAsync(
            gap,
            CliJson.Readable.SiteGap,
            RowText.Printable($"{gap.State, -7}  {gap.Name}{(gap.Detail is null ? "" : ": ")}{gap.Detail}")
        );

    /// <summary>A failover of such a site would leave its fences, revocations and expiry events behind.</summary>
    private static async Task<Failure?> RejectBelowFloorAsync(
        CommandContext context,
        RaftClusterClient client,
        string site
    ) =>
        (await client.GetStatusAsync(context.Cancellation)).StateVersion is < UpgradeState.Floor and var version
            ? new Failure(
                ExitCodes.Rejected,
                "state-version",
                $"the site {site} has state version {version}, but this release needs at least {UpgradeState.Floor}",
                "Finish its upgrade, or use the raftctl of the release that it runs."
            )
            : null;

    /// <param name="Failure">Why the sites can't be compared; null if they were.</param>
    internal sealed record Result(Failure? Failure)
    {
        /// <summary>The gaps that are left.</summary>
        internal List<SiteGap> Open { get; init; } = [];
    }
}
