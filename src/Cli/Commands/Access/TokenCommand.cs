using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary><c>raftctl token</c>: creates, lists and revokes the tokens that clients authenticate with.</summary>
internal static class TokenCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("token", "Makes, shows and revokes the tokens of clients.")
        {
            Make(terminal, globals),
            List(terminal, globals),
            Revoke(terminal, globals),
        };

    private static Command Make(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var role = new Option<TokenRole>("--role")
        {
            Description =
                "The role: monitor (sees the state of the cluster), read, write, admin, or site (for the other site of this name).",
            HelpName = "role",
            Required = true,
        };
        var on = new Option<string[]>("--on")
        {
            Description =
                "Limits a read or write token to a table, such as orders, or to a key prefix, such as kv/app/; $locks/app/ for locks. May be repeated.",
            HelpName = "rows",
            Arity = ArgumentArity.OneOrMore,
        };
        var ttl = new Option<TimeSpan?>("--ttl")
        {
            Description = "The token expires after this time, as 8h. Default: never.",
            HelpName = "time",
            CustomParser = result => Durations.Parse(result),
        };
        var expires = new Option<DateTimeOffset?>("--expires")
        {
            Description = "The token expires at this date and time, as 2030-01-31T18:00:00Z.",
            HelpName = "date",
            CustomParser = ParseEnd,
        };
        var command = new Command(
            "create",
            "Makes a token and prints it, this once. An existing token of that name stops working."
        )
        {
            name,
            role,
            on,
            ttl,
            expires,
        };
        command.Validators.Add(result =>
        {
            if (result.GetResult(ttl) is not null && result.GetResult(expires) is not null)
            {
                result.AddError("--ttl and --expires both say when the token ends: state one of them.");
            }

            if (
                result
                    .Given(on)
                    ?.FirstOrDefault(rows =>
                        rows.Contains("/,", StringComparison.Ordinal) || (!rows.Contains('/') && rows.Contains(','))
                    ) is
                { } list
            )
            {
                result.AddError(
                    $"--on takes one limit at a time: write {string.Join(' ', list.Split(',', StringSplitOptions.RemoveEmptyEntries).Select(rows => $"--on '{rows}'"))}."
                );
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var called = context.Parsed.GetRequiredValue(name);
                    var limits = context.Parsed.GetValue(on);
                    var right = context.Parsed.GetRequiredValue(role);
                    var rows = limits is { Length: > 0 } ? limits : null;
                    var token = await (
                        (context.Parsed.GetValue(ttl), context.Parsed.GetValue(expires)) switch
                        {
                            ({ } time, _) => client.Tokens.CreateAsync(called, right, time, rows, context.Cancellation),
                            (_, { } end) => client.Tokens.CreateAsync(called, right, end, rows, context.Cancellation),
                            _ => client.Tokens.CreateAsync(called, right, rows, context.Cancellation),
                        }
                    );
                    await terminal.Out.WriteLineAsync(
                        context.Json
                            ? JsonSerializer.Serialize(new TokenLine(called, token), CliJson.Default.TokenLine)
                            : token
                    );
                    await ScopeAdvice.OfLimitsAsync(context, client, limits ?? []);
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static DateTimeOffset? ParseEnd(ArgumentResult result)
    {
        if (!Measures.TryReadMoment(result.Tokens[0].Value, out var end))
        {
            result.AddError($"--expires takes {Measures.MomentForm}.");
        }

        return end;
    }

    private static Command List(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command(
            "list",
            "Lists the tokens: a line each with name, role, and the rows that it is limited to; NDJSON with --json."
        );
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var list = new ListOutput(context, "tokens", "token", "role", "rows");
                    foreach (var token in await client.Tokens.ListAsync(context.Cancellation))
                    {
                        if (context.Json)
                        {
                            await terminal.Out.WriteLineAsync(
                                JsonSerializer.Serialize(token, CliJson.Readable.TokenInfo)
                            );
                            continue;
                        }

                        var role = token.Role.ToString().ToLower(CultureInfo.InvariantCulture);
                        List<string> rights =
                        [
                            token.On is { } rows ? RowText.Printable(string.Join(' ', rows)) : "all rows",
                        ];
                        if (token.Roles is { } roles)
                        {
                            rights.Add($"roles: {RowText.Escaped(string.Join(' ', roles))}");
                        }

                        if (token.Expires is { } end)
                        {
                            var word = end > DateTimeOffset.UtcNow ? "expires" : "expired";
                            rights.Add(string.Create(CultureInfo.InvariantCulture, $"{word}: {end.UtcDateTime:s}Z"));
                        }

                        list.Add(
                            [token.Name, role, string.Join("; ", rights)],
                            string.Join('\t', [token.Name, role, .. rights])
                        );
                    }

                    list.End();
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Revoke(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var command = new Command("revoke", "Revokes a token. From then on nodes reject it.") { name };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var called = context.Parsed.GetRequiredValue(name);
                    return await client.Tokens.RevokeAsync(called, context.Cancellation)
                        ? ExitCodes.Ok
                        : context.Fail(ExitCodes.NotFound, "not-found", $"there is no token '{called}'");
                }
            )
        );
        return command;
    }

    private static Argument<string> Name() =>
        new("name") { Description = "The token's name, for instance that of the client." };
}
