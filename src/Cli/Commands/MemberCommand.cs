using System.CommandLine;
using System.Text.Json;
using RaftCluster.Client;
using Spectre.Console;

namespace RaftCluster.Cli;

/// <summary><c>raftctl member</c>: lists and changes the cluster's members.</summary>
internal static class MemberCommand
{
    private const int DefaultPriority = 100;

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
                    await ShowAsync(context, await client.Members.ListAsync(context.Cancellation))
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
                    }.RunAsync()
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
            ifExists,
        };
        command.SetAction(
            Change(
                terminal,
                globals,
                async (context, client) =>
                {
                    var parsed = context.Parsed;
                    var cancellation = context.Cancellation;
                    var oldMember = parsed.GetRequiredValue(old);
                    var replacement = parsed.GetRequiredValue(id);
                    var listed = await client.Members.ListAsync(cancellation);
                    var members = listed.Members;
                    var newVotes = members.Any(member => member.Id == replacement && member.Role == "voter");
                    if (parsed.GetValue(ifExists) && newVotes && members.All(member => member.Id != oldMember))
                    {
                        return listed;
                    }

                    if (ValidateReplacement(members, oldMember, replacement) is { } why)
                    {
                        throw new ArgumentException(why);
                    }

                    await client.Members.AddAsync(
                        new NewMember(replacement, parsed.GetRequiredValue(url), parsed.GetRequiredValue(peer), "auto"),
                        cancellation
                    );
                    await AwaitVoteAsync(context, client, replacement, parsed.GetValue(within));
                    return await new MemberRemoval(context, client, oldMember).RunAsync();
                }
            )
        );
        return command;
    }

    /// <summary>
    /// Returns why one member can't replace another; null if it can.
    /// </summary>
    private static string? ValidateReplacement(
        IReadOnlyList<ListedMember> members,
        string oldMember,
        string replacement
    )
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

    private static async Task AwaitVoteAsync(
        CommandContext context,
        RaftClusterClient client,
        string id,
        TimeSpan within
    )
    {
        var time = context.Terminal.Time;
        var started = time.GetTimestamp();
        await context.Terminal.Error.WriteLineAsync(
            $"{id} is a member now; waiting until it has caught up and votes, "
                + $"{Durations.Short(within)} at most. If it does not run yet, "
                + $"start it with --join {context.Nodes[0].GetLeftPart(UriPartial.Authority)}."
        );
        while (true)
        {
            var members = await client.Members.ListAsync(context.Cancellation);
            var replacement = members.Members.FirstOrDefault(member => member.Id == id);
            if (replacement is { Role: "voter" })
            {
                return;
            }

            // The node's own --promote is in effect if it joined first, or if the cluster's upgrade is not finished.
            if (replacement is { Promote: "manual" or "never" })
            {
                _ = await client.Members.AlterAsync(id, new MemberChange { Promote = "auto" }, context.Cancellation);
            }

            if (time.GetElapsedTime(started) > within)
            {
                throw new RaftClusterException(
                    $"{id} is a learner and did not catch up within {Durations.Short(within)}; nothing was "
                        + "removed, and 'raftctl member list' shows its lag.",
                    Outcome.NotApplied,
                    endpoint: null,
                    inner: null
                );
            }

            await Task.Delay(TimeSpan.FromMilliseconds(500), time, context.Cancellation);
        }
    }

    /// <summary>Builds the action of a command that changes the members and then shows them.</summary>
    private static Func<ParseResult, CancellationToken, Task<int>> Change(
        Terminal terminal,
        GlobalOptions globals,
        Func<CommandContext, RaftClusterClient, Task<MembershipInfo>> change
    ) =>
        CommandContext.ClientAction(
            terminal,
            globals,
            async (context, client) =>
            {
                try
                {
                    return await ShowAsync(context, await change(context, client));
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

    private static async Task<int> ShowAsync(CommandContext context, MembershipInfo info)
    {
        if (info.Warning is { } warning)
        {
            await context.Terminal.Error.WriteLineAsync($"raftctl: warning: {RowText.Printable(warning)}.");
        }

        if (context.Json)
        {
            await context.Terminal.Out.WriteLineAsync(
                JsonSerializer.Serialize(
                    new MembersLine(info.Index, info.Committed, info.Members),
                    CliJson.Readable.MembersLine
                )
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

internal sealed record MembersLine(long Index, bool Committed, IReadOnlyList<ListedMember> Members);
