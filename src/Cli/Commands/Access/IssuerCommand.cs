using System.CommandLine;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl issuer</c>: manages the identity providers whose JWTs the cluster accepts.</summary>
internal static class IssuerCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var file = new Option<string>("--file")
        {
            Description = "The file with the definition, a JSON object; '-' for standard input.",
            HelpName = "file",
            Required = true,
        };
        var ifMatch = WriteOptionsOf.IfMatchOption(
            "Replaces the issuer only if it is at this revision, as 'show' prints it."
        );
        var requireKeys = new Option<bool>("--require-keys")
        {
            Description = "Exits with 4 if the issuer has no usable key. The issuer is still saved.",
        };
        var create = WithName(
            "create",
            "Defines an issuer, or replaces its definition. Prints the ids of its keys.\n\n"
                + "  {\"issuer\":\"https://id.example\", \"audience\":\"raft\",\n"
                + "   \"rules\":[{\"role\":\"write\", \"on\":[\"notes/{sub}/\"]}]}",
            async (context, client, name) =>
            {
                var path = context.Parsed.GetRequiredValue(file);
                var json = await InputValue.ReadObjectFileAsync(terminal, path, "the issuer", context.Cancellation);
                var condition = context.Parsed.GetValue(ifMatch);
                var issuer = await client.Issuers.DefineAsync(name, json, condition, context.Cancellation);
                await WarnOfSharedRowsAsync(context, client, issuer);
                var exitCode = await PrintKeysAsync(context, issuer);
                return issuer.KeyIds.Count == 0 && context.Parsed.GetValue(requireKeys)
                    ? context.Fail(ExitCodes.Unavailable, "issuer-unavailable", "the issuer has no usable key")
                    : exitCode;
            }
        );
        create.Add(file);
        create.Add(ifMatch);
        create.Add(requireKeys);
        var list = new Command("list", "Lists the issuers, with the ids of their keys; NDJSON with --json.");
        list.SetAction(CommandContext.ClientAction(terminal, globals, ListAsync));
        return new("issuer", "Manages the identity providers whose JWTs the cluster accepts.")
        {
            create,
            list,
            WithName("show", "Prints an issuer as JSON, in the format that 'create' accepts.", ShowAsync),
            WithName("refresh", "Fetches an issuer's keys now, and prints their ids.", RefreshAsync),
            EnableCommand.Create(terminal, globals, "enable", AccessKind.Issuer),
            WithName("delete", "Deletes an issuer. From then on nodes reject its JWTs.", DeleteAsync),
        };

        Command WithName(string verb, string help, Func<CommandContext, RaftClusterClient, string, Task<int>> run)
        {
            var name = new Argument<string>("name") { Description = "The issuer's name in this cluster." };
            var command = new Command(verb, help) { name };
            command.SetAction(
                CommandContext.ClientAction(
                    terminal,
                    globals,
                    (context, client) => run(context, client, context.Parsed.GetRequiredValue(name))
                )
            );
            return command;
        }
    }

    private static async Task<int> ListAsync(CommandContext context, RaftClusterClient client)
    {
        var list = new ListOutput(context, "issuers", "name", "issuer", "audience", "keys", "error");
        foreach (var issuer in await client.Issuers.ListAsync(context.Cancellation))
        {
            if (context.Json)
            {
                await context.Terminal.Out.WriteLineAsync(JsonOf(issuer));
                continue;
            }

            string[] cells = [issuer.Name, issuer.Issuer, issuer.Audience, KeysOf(issuer), TroubleOf(issuer) ?? ""];
            list.Add(Array.ConvertAll(cells, static cell => RowText.Printable(cell)));
        }

        list.End();
        return ExitCodes.Ok;
    }

    private static async Task<int> ShowAsync(CommandContext context, RaftClusterClient client, string name)
    {
        if (await client.Issuers.GetAsync(name, context.Cancellation) is not { } issuer)
        {
            return Absent(context, name);
        }

        var indented = new CliJson(new(CliJson.Readable.Options) { WriteIndented = !context.Json });
        await context.PrintJsonAsync(issuer, indented.IssuerInfo);
        return ExitCodes.Ok;
    }

    private static async Task<int> RefreshAsync(CommandContext context, RaftClusterClient client, string name) =>
        await client.Issuers.RefreshAsync(name, context.Cancellation) is { } issuer
            ? await PrintKeysAsync(context, issuer)
            : Absent(context, name);

    private static async Task<int> DeleteAsync(CommandContext context, RaftClusterClient client, string name) =>
        await client.Issuers.DeleteAsync(name, context.Cancellation) ? ExitCodes.Ok : Absent(context, name);

    private static async Task<int> PrintKeysAsync(CommandContext context, IssuerInfo issuer)
    {
        var terminal = context.Terminal;
        await terminal.Out.WriteLineAsync(context.Json ? JsonOf(issuer) : $"keys: {RowText.Printable(KeysOf(issuer))}");
        if (TroubleOf(issuer) is { } error && !context.Json)
        {
            await terminal.Error.WriteLineAsync($"warning: {RowText.Printable(error)}");
        }

        return ExitCodes.Ok;
    }

    /// <summary>
    /// Warns if two issuers grant rights on the same prefix with a placeholder, as in <c>notes/{sub}/</c>. A claim such
    /// as <c>sub</c> is unique only within its issuer, so two different users could get the same rows.
    /// </summary>
    private static async Task WarnOfSharedRowsAsync(CommandContext context, RaftClusterClient client, IssuerInfo issuer)
    {
        foreach (var other in await client.Issuers.ListAsync(context.Cancellation))
        {
            if (
                other.Name != issuer.Name
                && PrefixesOf(issuer).Intersect(PrefixesOf(other)).FirstOrDefault() is { } shared
            )
            {
                await context.Terminal.Error.WriteLineAsync(
                    $"warning: the issuer '{other.Name}' also has a placeholder after the prefix "
                        + $"{RowText.Printable(shared)}, so users of the two issuers with equal claims can access the "
                        + "same rows"
                );
            }
        }

        static IEnumerable<string> PrefixesOf(IssuerInfo one) =>
            (one.Rules ?? [])
                .SelectMany(static rule => rule.On ?? [])
                .Select(static scope => scope.Split('{'))
                .Where(static parts => parts.Length > 1)
                .Select(static parts => parts[0]);
    }

    private static string? TroubleOf(IssuerInfo issuer) =>
        issuer.Disabled ? $"disabled by a restore: 'raftctl issuer enable {issuer.Name}' enables it" : issuer.Error;

    private static string KeysOf(IssuerInfo issuer) =>
        string.Join(' ', issuer.KeyIds.Select(static id => id.Length == 0 ? "(no id)" : id).DefaultIfEmpty("(none)"));

    private static string JsonOf(IssuerInfo issuer) => JsonSerializer.Serialize(issuer, CliJson.Readable.IssuerInfo);

    private static int Absent(CommandContext context, string name) =>
        context.Fail(ExitCodes.NotFound, "not-found", $"there is no issuer '{name}'");
}
