using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl site failover</c> and <c>site failback</c>. Each shows its plan, sends one request, and watches the sites
/// do the rest. So an interrupted command leaves nothing half done.
/// </summary>
internal sealed class SiteFailoverCommand(Terminal terminal, GlobalOptions globals, Argument<string> name)
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _quietTime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _linkTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(10);

    private readonly SiteChecker _checker = new(terminal, globals);
    private readonly List<string> _lines = [];
    private readonly Option<bool> _yes = new("--yes")
    {
        Description = "Carries out the plan. Without this option, raftctl shows the plan and changes nothing.",
    };
    private readonly Option<bool> _noCheck = new("--no-check")
    {
        Description = "Does not compare the sites' indexes and subscriptions first.",
    };
    private readonly Option<bool> _force = new("--force")
    {
        Description =
            "For an unreachable site: takes over without its latest writes, which are merged when it returns.",
    };

    internal Command Failover() =>
        Complete(
            new(
                "failover",
                "Fails over from another site, which becomes a standby. This site takes over as the home of "
                    + "its rows and the owner of its table definitions. Run it at the site that stays active."
            )
            {
                _force,
            },
            FailOverAsync
        );

    internal Command Failback() =>
        Complete(
            new(
                "failback",
                "Reverses a failover: waits until the standby site has caught up, and makes it the home of its "
                    + "rows and the owner of its table definitions again."
            ),
            FailBackAsync
        );

    private Command Complete(Command command, Func<CommandContext, RaftClusterClient, string, Task<int>> action)
    {
        command.Description += "\nYou can interrupt and repeat it. It waits for 10 minutes, or for --timeout.";
        command.Add(name);
        command.Add(_yes);
        command.Add(_noCheck);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                (context, client) => action(context, client, context.Parsed.GetRequiredValue(name))
            )
        );
        return _checker.WithOptions(command);
    }

    private async Task<int> FailOverAsync(CommandContext context, RaftClusterClient client, string site)
    {
        var sites = await client.Sites.ListAsync(context.Cancellation);
        if (sites.Name is not { } self || LinkOf(sites, site) is not { } link)
        {
            return SiteCheckCommand.FailAsUnknown(context, sites, site);
        }

        var (isForced, tables) = (context.Parsed.GetValue(_force), await SharedWithAsync(context, client, site));
        await SayAsync(context, FailoverPlan.OfFailover(self, link, tables, isForced));
        if (isForced && FailoverOf(sites, site) is { To: var earlier } && earlier != self)
        {
            await SayAsync(
                context,
                $"  This replaces the failover to {earlier}, which remains the home of the rows that it took "
                    + "over until the failback."
            );
        }

        if (!isForced && FailoverOf(sites, site) is null)
        {
            var hint = $"If {site} is lost: raftctl site failover {site} --force --yes";
            if (
                (
                    await AwaitLinkAsync(context, client, site, context.TimeoutOr(_quietTime), hint)
                    ?? await CheckAsync(context, client, self, link, target: self)
                ) is
                { } code
            )
            {
                return code;
            }
        }

        if (!context.Parsed.GetValue(_yes))
        {
            return await EndAsync(context, site, "plan", "Nothing was changed. Add --yes to do it.");
        }

        await client.Sites.FailOverAsync(site, isForced, context.Cancellation);
        return await WatchAsync(context, client, site, static phase => phase == FailoverPlan.Standby)
            ?? await EndAsync(
                context,
                site,
                FailoverPlan.Standby,
                $"{self} serves. To go back: raftctl site failback {site} --yes"
            );
    }

    private async Task<int> FailBackAsync(CommandContext context, RaftClusterClient client, string site)
    {
        var sites = await client.Sites.ListAsync(context.Cancellation);
        if (sites.Name is not { } self || (site != self && LinkOf(sites, site) is null))
        {
            return SiteCheckCommand.FailAsUnknown(context, sites, site);
        }

        if (FailoverOf(sites, site) is not { } failover)
        {
            return await EndAsync(context, site, "active", $"{site} is not a standby.");
        }

        var partner = site == self ? failover.To : site;
        if (LinkOf(sites, partner) is not { } link || (site != self && failover.To != self))
        {
            return context.Fail(
                ExitCodes.Rejected,
                "conflict",
                $"{site} has failed over to {failover.To}: run the failback at that site"
            );
        }

        await SayAsync(
            context,
            FailoverPlan.StateOf(failover),
            $"{site} catches up, and again becomes the home of its rows and the owner of its table definitions"
        );
        if (failover.Phase == FailoverPlan.Standby)
        {
            var timeout = context.Parsed.GetValue(_yes) ? context.TimeoutOr(_linkTimeout) : _quietTime;
            var hint =
                site == self
                    ? $"If {partner} is lost: raftctl site failover {partner} --force --yes"
                    : $"Repeat the command when {site} is running.";
            if (
                (
                    await AwaitLinkAsync(context, client, partner, timeout, hint)
                    ?? await CheckAsync(context, client, self, link, target: site)
                ) is
                { } code
            )
            {
                return code;
            }
        }

        if (context.Parsed.GetValue(_yes))
        {
            await client.Sites.FailBackAsync(site, context.Cancellation);
            if (await WatchAsync(context, client, site, static phase => phase is null) is { } unfinished)
            {
                return unfinished;
            }
        }

        var inDoubt = failover.Forced ? await SharedWithAsync(context, client, partner) : [];
        await SayAsync(context, await FailoverPlan.ConflictsAsync(client, inDoubt, context.Cancellation));
        return await (
            context.Parsed.GetValue(_yes)
                ? EndAsync(context, site, "active", $"{site} serves again.")
                : EndAsync(context, site, "plan", "Nothing was changed. Add --yes to do it.")
        );
    }

    /// <returns>The exit code if the switch would lose events, fail reads or change access; else null.</returns>
    private async Task<int?> CheckAsync(
        CommandContext context,
        RaftClusterClient client,
        string self,
        SiteInfo link,
        string target
    )
    {
        if (context.Parsed.GetValue(_noCheck))
        {
            return null;
        }

        var isReal = context.Parsed.GetValue(_yes);
        var result = await _checker.CompareAsync(context, client, self, link, target, mayCreate: isReal);
        var open = result.Open;
        if (result.Failure is { } failure)
        {
            return context.Fail(failure with { Hint = $"{failure.Hint} Add --no-check to skip the check." });
        }

        if (isReal && open.Find(static gap => gap.ConcernsAccess) is { } access)
        {
            return context.Fail(
                ExitCodes.ReplicasDiffer,
                "sites-differ",
                $"{access.Name} differs between the sites, so {target} could give revoked access back; no rows have "
                    + "changed their home site",
                SiteGap.HintFor(open)
            );
        }

        return isReal && open.Find(static gap => gap.ConcernsSharedRows) is { } needed
            ? context.Fail(
                ExitCodes.ReplicasDiffer,
                "sites-differ",
                $"{target} needs {needed.Name} for the shared tables; no rows have changed their home site",
                SiteGap.HintFor(open)
            )
            : null;
    }

    /// <summary>A request for a site that is away would take effect whenever it returns, so none is sent.</summary>
    private static async Task<int?> AwaitLinkAsync(
        CommandContext context,
        RaftClusterClient client,
        string site,
        TimeSpan timeout,
        string hint
    )
    {
        var poller = new Poller(context, _poll, timeout);
        while (LinkOf(await client.Sites.ListAsync(context.Cancellation), site)?.Waits is { } why)
        {
            if (!await poller.NextAsync())
            {
                return context.Fail(
                    ExitCodes.Unavailable,
                    "link-waits",
                    $"the link to {site} is stalled: {why}; nothing was done",
                    hint
                );
            }
        }

        return null;
    }

    /// <summary>Waits for a phase, which is null once the failover has ended.</summary>
    /// <returns>The exit code if the phase was not reached; otherwise null.</returns>
    private async Task<int?> WatchAsync(
        CommandContext context,
        RaftClusterClient client,
        string site,
        Func<string?, bool> isReached
    )
    {
        const string Hint =
            "The sites continue in the background. Repeat the command to wait, or see 'raftctl site list'.";
        var poller = new Poller(context, _poll, context.TimeoutOr(_timeout));
        var said = new HashSet<string>();
        context.Outcome = Outcome.Applied;
        try
        {
            while (
                FailoverOf(await client.Sites.ListAsync(context.Cancellation), site) is var now
                && !isReached(now?.Phase)
            )
            {
                if (now is null or { Phase: FailoverPlan.Standby })
                {
                    return context.Fail(
                        ExitCodes.PreconditionFailed,
                        "conflict",
                        "another command has reversed this failover or failback"
                    );
                }

                var state = FailoverPlan.StateOf(now);
                if (poller.Elapsed >= _quietTime && !poller.HasExpired && !context.Json && said.Add(state))
                {
                    await terminal.Error.WriteLineAsync(RowText.Printable($"raftctl: {state}"));
                }

                if (!await poller.NextAsync())
                {
                    return context.Fail(ExitCodes.OutcomeUnknown, "timeout", state, Hint);
                }
            }

            return null;
        }
        catch (OperationCanceledException)
        {
            return context.Fail(ExitCodes.Interrupted, "interrupted", "interrupted", Hint);
        }
        catch (RaftClusterException failed)
        {
            return context.Fail(ExitCodes.OutcomeUnknown, "unavailable", failed.Message, Hint);
        }
    }

    private async Task SayAsync(CommandContext context, params IEnumerable<string> lines)
    {
        foreach (var line in lines)
        {
            _lines.Add(line.Trim());
            await (context.Json ? Task.CompletedTask : terminal.Out.WriteLineAsync(RowText.Printable(line)));
        }
    }

    private async Task<int> EndAsync(CommandContext context, string site, string result, string text)
    {
        await SayAsync(context, text);
        if (context.Json)
        {
            await context.PrintJsonAsync(new FailoverLine(site, result, _lines), CliJson.Readable.FailoverLine);
        }

        return ExitCodes.Ok;
    }

    private static async Task<List<TableDefinition>> SharedWithAsync(
        CommandContext context,
        RaftClusterClient client,
        string site
    ) =>
        [
            .. (await client.Tables.ListAsync(cancellation: context.Cancellation)).Where(table =>
                table.Sites?.Contains(site) == true
            ),
        ];

    private static SiteInfo? LinkOf(SiteList sites, string site) =>
        sites.Unlinked.Contains(site)
            ? new SiteInfo { Name = site, Waits = "it is not linked" }
            : sites.Items.FirstOrDefault(one => one.Name == site);

    private static SiteFailoverInfo? FailoverOf(SiteList sites, string site) =>
        sites.Failovers.FirstOrDefault(one => one.Site == site);
}
