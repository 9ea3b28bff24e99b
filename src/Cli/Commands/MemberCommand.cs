using System.CommandLine;
using RaftCluster.Client;
using Spectre.Console;

namespace RaftCluster.Cli;

/// <summary><c>raftctl member</c>: lists and changes the cluster's members.</summary>
internal static class MemberCommand
{
    private const int DefaultPriority = 100;
    private const int MaxContactMs = 2000;

    private static readonly string[] _promotionModes = ["auto", "manual", "never"];

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("member", "Shows and changes the members.")
        {
            Listing(terminal, globals),
            Adding(terminal, globals),
            Role(terminal, globals, "promote", "voter", "Promotes a learner that has caught up to a voter."),
            Role(terminal, globals, "demote", "learner", "Turns a voter into a learner. The member keeps its replica."),
            Moving(terminal, globals),
            Setting(terminal, globals),
            Removing(terminal, globals),
            Replacing(terminal, globals),
        };

    private static Command Listing(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command("list", "Shows the members as the leader sees them: role, lag, last contact.");
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                    await ShowWithRedundancyAsync(context, client, await client.Members.ListAsync(context.Cancellation))
            )
        );
        return command;
    }

    private static Command Adding(Terminal terminal, GlobalOptions globals)
    {
        var id = Id("id", "The new member's name.");
        var url = Url();
        var peer = Peer();
        var promote = Promote();
        var command = new Command("add", "Adds a member as a learner; then start its node with --join.")
        {
            id,
            url,
            peer,
            promote,
        };
        command.SetAction(
            Change(
                terminal,
                globals,
                (context, client) =>
                    client.Members.AddAsync(
                        new NewMember(
                            context.Parsed.GetRequiredValue(id),
                            context.Parsed.GetRequiredValue(url),
                            context.Parsed.GetRequiredValue(peer),
                            context.Parsed.GetValue(promote)
                        ),
                        context.Cancellation
                    )
            )
        );
        return command;
    }

    private static Command Role(Terminal terminal, GlobalOptions globals, string name, string role, string description)
    {
        var id = Id("id", "The member's name.");
        var command = new Command(name, description) { id };
        command.SetAction(
            Change(
                terminal,
                globals,
                (context, client) =>
                    client.Members.AlterAsync(
                        context.Parsed.GetRequiredValue(id),
                        new MemberChange { Role = role },
                        context.Cancellation
                    )
            )
        );
        return command;
    }

    private static Command Moving(Terminal terminal, GlobalOptions globals)
    {
        var id = Id("id", "The member's name.");
        var url = new Option<string?>("--url") { Description = "The new base URL of its HTTP API.", HelpName = "url" };
        var peer = new Option<string?>("--peer")
        {
            Description = "The member's new peer address, which the other nodes connect to.",
            HelpName = "ip:port",
        };
        var force = new Option<bool>("--force")
        {
            Description = "Changes the addresses even if the cluster loses its quorum.",
        };
        var command = new Command("move", "Changes a member's addresses.") { id, url, peer, force };
        command.Validators.Add(result =>
        {
            if (result.GetResult(url) is null && result.GetResult(peer) is null)
            {
                result.AddError("Specify --url, --peer or both.");
            }
        });
        command.SetAction(
            Change(
                terminal,
                globals,
                (context, client) =>
                    client.Members.AlterAsync(
                        context.Parsed.GetRequiredValue(id),
                        new MemberChange
                        {
                            Url = context.Parsed.GetValue(url),
                            Peer = context.Parsed.GetValue(peer),
                            Force = context.Parsed.GetValue(force) ? true : null,
                        },
                        context.Cancellation
                    )
            )
        );
        return command;
    }

    private static Command Setting(Terminal terminal, GlobalOptions globals)
    {
        var id = Id("id", "The member's name.");
        var zone = new Option<string?>("--zone")
        {
            Description = "The member's zone: a failure domain, such as a rack or an availability zone.",
            HelpName = "name",
        };
        var weight = new Option<int?>("--weight")
        {
            Description =
                "The member's relative share of the partitions of sharded tables: usually 100, and 0 for none.",
            HelpName = "number",
        };
        var priority = new Option<int?>("--priority")
        {
            Description =
                "The leader priority, from 0 to 1000, usually 100. The healthy voter with the highest priority "
                + "becomes the leader.",
            HelpName = "number",
        };
        var command = new Command("set", "Changes a member's priority, or its zone and weight for sharded tables.")
        {
            id,
            priority,
            zone,
            weight,
        };
        command.Validators.Add(result =>
        {
            // The cluster stores a member's priority apart from its zone and weight, so one request can't change both.
            var setsPlacement = result.GetResult(zone) is not null || result.GetResult(weight) is not null;
            if (setsPlacement == (result.GetResult(priority) is not null))
            {
                result.AddError("Specify --zone, --weight or both, or else --priority alone.");
            }
        });
        command.SetAction(
            Change(
                terminal,
                globals,
                (context, client) =>
                    client.Members.AlterAsync(
                        context.Parsed.GetRequiredValue(id),
                        new MemberChange
                        {
                            Priority = context.Parsed.GetValue(priority),
                            Zone = context.Parsed.GetValue(zone),
                            Weight = context.Parsed.GetValue(weight),
                        },
                        context.Cancellation
                    )
            )
        );
        return command;
    }

    private static Command Removing(Terminal terminal, GlobalOptions globals)
    {
        var id = Id("id", "The member's name.");
        var dead = new Option<bool>("--dead")
        {
            Description = "Removes the member even if it does not respond. Rows that only it has are lost.",
        };
        var ifExists = new Option<bool>("--if-exists") { Description = "Succeeds if there is no such member." };
        var command = new Command("remove", "Removes a member; its node stops itself.") { id, dead, ifExists };
        command.SetAction(
            Change(
                terminal,
                globals,
                (context, client) =>
                    new MemberRemoval(context, client, context.Parsed.GetRequiredValue(id))
                    {
                        IsDead = context.Parsed.GetValue(dead),
                        MayBeAbsent = context.Parsed.GetValue(ifExists),
                    }.RunAsync(),
                showsRedundancy: true
            )
        );
        return command;
    }

    private static Command Replacing(Terminal terminal, GlobalOptions globals)
    {
        var old = Id("old", "The member to remove.");
        var id = Id("new", "The name of the node that replaces it.");
        var url = Url();
        var peer = Peer();
        var within = new Option<TimeSpan>("--within")
        {
            Description = "How long the new node may take to catch up, such as 10m.",
            HelpName = "time",
            CustomParser = Durations.Parse,
            DefaultValueFactory = _ => TimeSpan.FromMinutes(10),
        };
        var dead = new Option<bool>("--dead")
        {
            Description = "Removes the old member even if it does not respond. Rows that only it has are lost.",
        };
        var ifExists = new Option<bool>("--if-exists")
        {
            Description = "Succeeds if the replacement is already complete.",
        };
        var command = new Command(
            "replace",
            "Adds a member, waits until it is a voter, and removes another one. Start the new node with --join "
                + "meanwhile."
        )
        {
            old,
            id,
            url,
            peer,
            within,
            dead,
            ifExists,
        };
        command.SetAction(
            Change(
                terminal,
                globals,
                (context, client) =>
                    new MemberReplacement(context, client, context.Parsed.GetRequiredValue(old))
                    {
                        IsDead = context.Parsed.GetValue(dead),
                        MayBeDone = context.Parsed.GetValue(ifExists),
                    }.RunAsync(
                        new NewMember(
                            context.Parsed.GetRequiredValue(id),
                            context.Parsed.GetRequiredValue(url),
                            context.Parsed.GetRequiredValue(peer),
                            "auto"
                        ),
                        context.Parsed.GetValue(within)
                    ),
                showsRedundancy: true
            )
        );
        return command;
    }

    /// <summary>Builds the action of a command that changes the members and then shows them.</summary>
    private static Func<ParseResult, CancellationToken, Task<int>> Change(
        Terminal terminal,
        GlobalOptions globals,
        Func<CommandContext, RaftClusterClient, Task<MembershipInfo>> change,
        bool showsRedundancy = false
    ) =>
        CommandContext.ClientAction(
            terminal,
            globals,
            async (context, client) =>
            {
                try
                {
                    var info = await change(context, client);
                    return await (
                        showsRedundancy ? ShowWithRedundancyAsync(context, client, info) : ShowAsync(context, info)
                    );
                }
                catch (OutcomeUnknownException unknown)
                {
                    return context.Fail(
                        ExitCodes.OutcomeUnknown,
                        unknown.Code ?? "outcome-unknown",
                        unknown.Message,
                        "'raftctl member list' shows whether the change was made; it is safe to repeat the command."
                    );
                }
            }
        );

    /// <summary>A list without dead members does not mean that their rows have been copied to the others.</summary>
    private static async Task<int> ShowWithRedundancyAsync(
        CommandContext context,
        RaftClusterClient client,
        MembershipInfo info
    )
    {
        // An endpoint that the leader has not heard from goes last, because it may not respond.
        var silent = info.Members.Where(member => member.LastContactMs is not < MaxContactMs).Select(one => one.Url);
        var nodes = context.Nodes.OrderBy(node => silent.Contains(node));
        var redundancy = await RedundancyQuery.AskAsync(context, client, nodes);
        var code = await ShowAsync(context, info, redundancy);
        if (!context.Json)
        {
            await RedundancyQuery.WarnAsync(context, redundancy);
        }

        return code;
    }

    private static async Task<int> ShowAsync(
        CommandContext context,
        MembershipInfo info,
        RedundancyInfo? redundancy = null
    )
    {
        if (info.Warning is { } warning)
        {
            await context.Terminal.Error.WriteLineAsync($"raftctl: warning: {RowText.Printable(warning)}.");
        }

        if (context.Json)
        {
            await context.PrintJsonAsync(
                new MembersLine(info.Index, info.Committed, info.Members, redundancy),
                CliJson.Readable.MembersLine
            );
            return ExitCodes.Ok;
        }

        // Show the most detailed table that fits the width of the terminal.
        var canvas = context.Terminal.Canvas;
        canvas.Write(
            canvas.Fitting(
                TableOf(info, isShort: false),
                TableOf(info, isShort: true),
                TableOf(info, isShort: true, hasPeer: false)
            )
        );
        if (!info.Committed)
        {
            await context.Terminal.Error.WriteLineAsync(
                "raftctl: this membership change is not committed yet, and may still be rolled back."
            );
        }

        return ExitCodes.Ok;
    }

    private static Table TableOf(MembershipInfo info, bool isShort, bool hasPeer = true)
    {
        var table = new Table()
            .Border(TableBorder.Rounded)
            .AddColumns("member", "role")
            .AddColumns(isShort ? [] : ["promotion"])
            .AddNumbers(isShort ? ["lag", "heard of"] : ["match", "lag", "last contact"])
            .AddColumns(hasPeer ? ["http", "peer"] : ["http"]);
        var isPlaced = info.Members.Any(member => member.Zone is not null || member.Weight is not null);
        var hasPriorities = info.Members.Any(member => member.Priority is not (null or DefaultPriority));
        _ = table.AddNumbers(hasPriorities ? ["priority"] : []).AddColumns(isPlaced ? ["zone", "weight"] : []);
        foreach (var member in info.Members)
        {
            var isLearner = member.Role == "learner";
            string[] promotion = isShort ? [] : [isLearner ? Markup.Escape(member.Promote ?? "-") : ""];
            string[] match = isShort ? [] : [Numbers.Format(member.MatchIndex)];
            string[] peer = hasPeer ? [Markup.Escape(member.Peer ?? "-")] : [];
            string[] priority = hasPriorities ? [Numbers.Format(member.Priority)] : [];
            string[] placement = isPlaced ? [Markup.Escape(member.Zone ?? "-"), Numbers.Format(member.Weight)] : [];
            _ = table.AddRow([
                Markup.Escape(member.Id),
                member.Replica ? "replica"
                : isLearner ? "[yellow]learner[/]"
                : Markup.Escape(member.Role ?? "-"),
                .. promotion,
                .. match,
                Numbers.Format(member.Lag),
                member.LastContactMs is { } ms ? Durations.Short(TimeSpan.FromMilliseconds(ms)) : "never",
                Markup.Escape(member.Url?.GetLeftPart(UriPartial.Authority) ?? "-"),
                .. peer,
                .. priority,
                .. placement,
            ]);
        }

        return table;
    }

    private static Argument<string> Id(string name, string description) => new(name) { Description = description };

    private static Argument<string> Url() =>
        new("url") { Description = "The base URL of its HTTP API, such as http://10.0.0.4:8001." };

    private static Argument<string> Peer() =>
        new("peer") { Description = "The address at which the node listens for other nodes, such as 10.0.0.4:7001." };

    private static Option<string> Promote()
    {
        var option = new Option<string>("--promote")
        {
            Description =
                "When the learner becomes a voter: auto (once it has caught up), manual, or never. By default "
                + "the node's own setting applies.",
            HelpName = "way",
        };
        option.Validators.Add(result =>
        {
            if (result.GetValueOrDefault<string>() is { } mode && !_promotionModes.Contains(mode))
            {
                result.AddError("--promote must be auto, manual or never.");
            }
        });
        return option;
    }
}

internal sealed record MembersLine(
    long Index,
    bool Committed,
    IReadOnlyList<ListedMember> Members,
    RedundancyInfo? Redundancy
);
