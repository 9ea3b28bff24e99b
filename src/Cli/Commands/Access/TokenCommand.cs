using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl token</c>: manages the tokens that clients authenticate with.</summary>
internal static class TokenCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("token", "Creates, shows, limits and revokes the tokens of clients.")
        {
            Make(terminal, globals),
            List(terminal, globals),
            Set(terminal, globals),
            TokenUsageCommand.Create(terminal, globals),
            Revoke(terminal, globals),
            EnableCommand.Create(terminal, globals, "enable", AccessKind.Token),
            EnableCommand.Create(terminal, globals, "enable-role", AccessKind.Role),
            TokenRotation.Create(terminal, globals),
        };

    private static Command Make(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var role = new Option<TokenRole>("--role")
        {
            Description =
                "The role: monitor (sees the state of the cluster), read, write, admin, "
                + "site (for the other site of this name), or replica (lets read replicas join).",
            HelpName = "role",
            Required = true,
        };
        var on = new Option<string[]>("--on")
        {
            Description =
                "Limits a read or write token to a table, such as orders, or to a key prefix, "
                + "such as kv/app/; $locks/app/ for locks. May be repeated.",
            HelpName = "rows",
            Arity = ArgumentArity.OneOrMore,
        };
        var ttl = new Option<TimeSpan?>("--ttl")
        {
            Description = "The token expires after this time, such as 8h. Default: never.",
            HelpName = "time",
            CustomParser = result => Durations.ParseAge(result),
        };
        var expires = new Option<DateTimeOffset?>("--expires")
        {
            Description = "The token expires at this time: '2030-01-31 18:00' (local time) or 2030-01-31T18:00:00Z.",
            HelpName = "date",
            CustomParser = result => MomentOptionsOf.Parse(result, "--expires", terminal),
        };
        var limit = LimitOptions.Limit();
        var without = LimitOptions.Without();
        var ifMissing = new Option<bool>("--if-missing")
        {
            Description = "Keeps an unexpired token of that name as it is, and prints no token.",
        };
        var command = new Command(
            "create",
            "Creates a token and prints it only this once. An existing token of that name stops working."
        )
        {
            name,
            role,
            on,
            ttl,
            expires,
            limit,
            without,
            ifMissing,
        };
        command.Validators.Add(result =>
        {
            if (result.GetResult(ttl) is not null && result.GetResult(expires) is not null)
            {
                result.AddError("--ttl and --expires can't be used together: specify one of them.");
            }

            // Catch a comma-separated list, which would otherwise be taken as one table or prefix.
            if (result.Given(on)?.FirstOrDefault(LooksLikeList) is { } list)
            {
                var repeated = list.Split(',', StringSplitOptions.RemoveEmptyEntries).Select(rows => $"--on '{rows}'");
                result.AddError($"--on takes one table or prefix at a time: write {string.Join(' ', repeated)}.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var tokenName = context.Parsed.GetRequiredValue(name);
                    var keeps = context.Parsed.GetValue(ifMissing);
                    var isLive = await IsLiveAsync(context, client, tokenName, mustKnow: keeps);
                    if (isLive && keeps && await IsDisabledAsync(context, client, tokenName))
                    {
                        return context.Fail(
                            ExitCodes.Rejected,
                            "disabled",
                            $"the token '{tokenName}' exists, but a restore has disabled it",
                            "Enable it with 'raftctl token enable', or replace it: run this without --if-missing."
                        );
                    }

                    if (isLive && keeps)
                    {
                        await terminal.Error.WriteLineAsync($"raftctl: the token '{tokenName}' exists, and was kept.");
                        return ExitCodes.Ok;
                    }

                    var scopes = context.Parsed.GetValue(on);
                    // A limit given as "none" is null, and a new token has no limit to remove, so those are left out.
                    var definition = new TokenDefinition(context.Parsed.GetRequiredValue(role))
                    {
                        On = scopes is { Length: > 0 } ? scopes : null,
                        Ttl = context.Parsed.GetValue(ttl),
                        Expires = context.Parsed.GetValue(expires),
                        Limits = context
                            .Parsed.GetValue(limit)
                            ?.Where(static pair => pair.Value is not null)
                            .ToDictionary(static pair => pair.Key, static pair => pair.Value!.Value),
                        Without = context.Parsed.GetValue(without),
                    };
                    var token = await client.Tokens.CreateAsync(tokenName, definition, context.Cancellation);
                    await context.PrintAsync(new TokenLine(tokenName, token), CliJson.Default.TokenLine, token);
                    if (isLive && !context.Json)
                    {
                        await terminal.Error.WriteLineAsync(
                            $"raftctl: warning: the former token '{tokenName}' no longer works. Use "
                                + "--if-missing to keep an existing token."
                        );
                    }

                    // Warn if --on names a table that does not exist.
                    await ScopeAdvice.OfLimitsAsync(context, client, scopes ?? []);
                    await ScopeAdvice.OfOpenClusterAsync(context, client);
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static async Task<bool> IsLiveAsync(
        CommandContext context,
        RaftClusterClient client,
        string name,
        bool mustKnow
    )
    {
        try
        {
            return await client.Tokens.ExportAsync(name, context.Cancellation) is { } token
                && (
                    !JsonElement.Parse(token).TryGetProperty("expires", out var end)
                    || end.GetDateTimeOffset() > context.Terminal.Time.GetUtcNow()
                );
        }
        catch (RaftClusterException failed) when (!mustKnow && failed is not ClusterUnavailableException)
        {
            // The write reports a wrong name or a missing right, and the audit log records that.
            return false;
        }
    }

    private static async Task<bool> IsDisabledAsync(CommandContext context, RaftClusterClient client, string name) =>
        (await client.Tokens.ListAsync(context.Cancellation)).Any(token => token.Name == name && token.Disabled);

    /// <summary>
    /// Whether a value of <c>--on</c> looks like <c>kv/a/,kv/b/</c> or <c>orders,users</c>. Any other comma may be part
    /// of a key prefix.
    /// </summary>
    private static bool LooksLikeList(string rows) =>
        rows.Contains("/,", StringComparison.Ordinal) || (!rows.Contains('/') && rows.Contains(','));

    private static Command List(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command(
            "list",
            "Lists the tokens: one per line, with name, role, and the rows that it is limited to; NDJSON with --json."
        );
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var list = new ListOutput(context, things: "tokens", "token", "role", "rows");
                    foreach (var token in await client.Tokens.ListAsync(context.Cancellation))
                    {
                        if (context.Json)
                        {
                            await context.PrintJsonAsync(token, CliJson.Readable.TokenInfo);
                            continue;
                        }

                        var role = WireWords.Of(token.Role);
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
                            var word = end > terminal.Time.GetUtcNow() ? "expires" : "expired";
                            rights.Add(string.Create(CultureInfo.InvariantCulture, $"{word}: {end.UtcDateTime:s}Z"));
                        }

                        rights.AddRange(LimitOptions.Describe(token));
                        if (token.Disabled)
                        {
                            rights.Add("disabled");
                        }

                        // A terminal gets the cells of a table, and a pipe gets one line with tabs.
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

    private static Command Set(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var limit = LimitOptions.Limit();
        var without = LimitOptions.Without();
        var command = new Command(
            "set",
            "Changes a token's limits or denied capabilities. Its secret does not change.\n\n"
                + "The name ISSUER:SUBJECT changes the limits of that signed-in user."
        )
        {
            name,
            limit,
            without,
        };
        command.Validators.Add(result =>
        {
            if (result.GetResult(limit) is null && result.GetResult(without) is null)
            {
                result.AddError("Nothing would change: specify --limit or --without.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var tokenName = context.Parsed.GetRequiredValue(name);
                    var change = new TokenChange
                    {
                        Limits = context.Parsed.GetValue(limit),
                        Without = context.Parsed.GetResult(without) is null ? null : context.Parsed.GetValue(without),
                    };
                    if (await SubjectLimits.TrySetAsync(context, client, tokenName, change) is { } exitCode)
                    {
                        return exitCode;
                    }

                    if (await client.Tokens.ChangeAsync(tokenName, change, context.Cancellation) is not { } token)
                    {
                        return context.Fail(ExitCodes.NotFound, "not-found", $"there is no token '{tokenName}'");
                    }

                    await context.PrintAsync(
                        token,
                        CliJson.Readable.TokenInfo,
                        string.Join("; ", LimitOptions.Describe(token).DefaultIfEmpty("no limits"))
                    );
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Revoke(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var ifExists = new Option<bool>("--if-exists") { Description = "Succeeds if there is no such token." };
        var command = new Command("revoke", "Revokes a token. From then on nodes reject it.") { name, ifExists };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var tokenName = context.Parsed.GetRequiredValue(name);
                    return
                        await client.Tokens.RevokeAsync(tokenName, context.Cancellation)
                        || context.Parsed.GetValue(ifExists)
                        ? ExitCodes.Ok
                        : context.Fail(ExitCodes.NotFound, "not-found", $"there is no token '{tokenName}'");
                }
            )
        );
        return command;
    }

    private static Argument<string> Name() =>
        new("name") { Description = "The token's name, for instance that of the client." };
}
