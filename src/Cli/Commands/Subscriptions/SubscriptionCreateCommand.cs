using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl subscription create</c>. Options become members of the definition, and the node checks them.
/// </summary>
internal static class SubscriptionCreateCommand
{
    /// <summary>How an option's values are converted to JSON.</summary>
    private enum Shape
    {
        Text,
        Number,

        /// <summary>A list, from repeated options and from commas.</summary>
        Words,

        /// <summary>A list, from repeated options alone: a value may have commas.</summary>
        Texts,
        Headers,
    }

    /// <summary>
    /// The command-line options. <c>Value</c> is the placeholder in the help, and <c>Member</c> the JSON property of
    /// the definition that the option sets. Properties that start with <c>push.</c> belong to the webhook.
    /// </summary>
    private static readonly (string Option, string Value, string Member, Shape Shape, string Help)[] _options =
    [
        (
            "--table",
            "table",
            "table",
            Shape.Text,
            "Only rows of this table (default: kv and all tables with a leader)."
        ),
        ("--prefix", "prefix", "prefix", Shape.Text, "Only keys with this prefix."),
        (
            "--on",
            "list",
            "on",
            Shape.Words,
            "Only these changes: insert, update, delete (which includes expiries), expire, comma separated."
        ),
        (
            "--where",
            "filter",
            "where",
            Shape.Texts,
            "Only rows that match this filter, such as status:eq:paid. May be repeated."
        ),
        ("--changed", "columns", "changed", Shape.Words, "Only updates that change one of these columns."),
        ("--from", "revision", "from", Shape.Number, "The first revision, or 0 for all rows (default: the next one)."),
        (
            "--order",
            "order",
            "order",
            Shape.Text,
            "The delivery order: key (default) orders the events of each key, and total orders all events."
        ),
        ("--by", "column", "by", Shape.Text, "Orders events by this column's value, and not by the row's key."),
        (
            "--origin",
            "origin",
            "origin",
            Shape.Text,
            "On shared tables: own (default) for this site's writes, or any for all sites' writes."
        ),
        (
            "--hold",
            "time",
            "hold",
            Shape.Text,
            "How long undelivered history is retained for the subscription (default: 96h)."
        ),
        (
            "--claim-for",
            "time",
            "claimFor",
            Shape.Text,
            "How long claimed events stay reserved for a worker (default: 30s)."
        ),
        ("--retries", "times", "retries", Shape.Words, "The pauses between attempts, such as 1s,1m,1h."),
        (
            "--on-failure",
            "what",
            "onFailure",
            Shape.Text,
            "What happens when an event's last attempt fails: dead (default) makes it a dead letter, and stop "
                + "halts the deliveries for its key."
        ),
        ("--owner", "token", "owner", Shape.Text, "A read-only token that is allowed to consume this subscription."),
        ("--url", "url", "push.url", Shape.Text, "Pushes the events to this webhook. Without it, workers pull them."),
        (
            "--header",
            "header",
            "push.headers",
            Shape.Headers,
            "An HTTP header for each webhook request, such as 'X-Shop: 7'. May be repeated."
        ),
        (
            "--format",
            "format",
            "format",
            Shape.Text,
            "The format of webhook requests: json (default), cloudevents or debezium."
        ),
        (
            "--most",
            "number",
            "push.most",
            Shape.Number,
            "The maximum number of events in one webhook request (default: 1)."
        ),
        (
            "--concurrency",
            "number",
            "push.concurrency",
            Shape.Number,
            "The maximum number of concurrent webhook requests (default: 16)."
        ),
        ("--push-timeout", "time", "push.timeout", Shape.Text, "How long a webhook request may take (default: 15s)."),
    ];

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var file = new Argument<string?>("definition")
        {
            Description = "The definition as JSON, a file with it, or - for standard input. Options add to it.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var change = new Option<bool>("--or-change")
        {
            Description = "If the subscription exists, changes only the specified settings.",
        };
        var noReplace = new Option<bool>("--no-replace")
        {
            Description = "Exits with 3 if the subscription exists with another definition.",
        };
        var keyColumn = new Option<bool>("--key-column")
        {
            Description = "With --format debezium: adds the row's key to the columns of a table's rows.",
        };
        var yes = new Option<bool>("--yes")
        {
            Description = "Removes stored settings without asking for confirmation.",
        };
        var command = new Command(
            "create",
            "Creates a subscription, or replaces its definition. Prints a new webhook's signing secret only "
                + "this once. It is safe to retry."
        )
        {
            file,
            change,
            noReplace,
            keyColumn,
            yes,
        };
        var options = Array.ConvertAll(
            _options,
            line =>
            {
                Option option = line.Shape is Shape.Text or Shape.Number
                    ? new Option<string>(line.Option)
                    : new Option<string[]>(line.Option) { Arity = ArgumentArity.OneOrMore };
                option.Description = line.Help;
                option.HelpName = line.Value;
                return option;
            }
        );
        Array.ForEach(options, command.Options.Add);
        return SubscriptionCommand.Named(
            terminal,
            globals,
            command,
            async (context, subscription) =>
            {
                var source = context.Parsed.GetValue(file);
                var definition = source is null ? [] : await ReadDefinitionAsync(context, source);
                foreach (var (line, option) in _options.Zip(options))
                {
                    if (context.Parsed.GetResult(option) is { Tokens.Count: > 0 } given)
                    {
                        string[] words = [.. given.Tokens.Select(static token => token.Value)];
                        Set(definition, line.Member, ValueOf(line.Option, line.Shape, words));
                    }
                }

                if (context.Parsed.GetResult(keyColumn) is { Implicit: false })
                {
                    definition["keyColumn"] = context.Parsed.GetValue(keyColumn);
                }

                return await DefineAsync(
                    context,
                    subscription,
                    definition,
                    merges: source is null && context.Parsed.GetValue(change),
                    mayReplace: !context.Parsed.GetValue(noReplace),
                    asks: Confirmation.CanAsk(context) && !context.Parsed.GetValue(yes)
                );
            }
        );
    }

    private static async Task<JsonObject> ReadDefinitionAsync(CommandContext context, string source)
    {
        var json = await InputValue.ReadObjectFileAsync(
            context.Terminal,
            source,
            "The definition",
            context.Cancellation
        );
        var lenient = new JsonDocumentOptions
        {
            AllowTrailingCommas = true,
            CommentHandling = JsonCommentHandling.Skip,
        };
        return JsonNode.Parse(json, documentOptions: lenient)!.AsObject();
    }

    /// <summary>Creates the subscription, or changes an existing one, and returns the exit code.</summary>
    /// <param name="context">The command.</param>
    /// <param name="subscription">The subscription.</param>
    /// <param name="definition">What the command line specifies.</param>
    /// <param name="merges">Whether that changes parts of the stored definition, instead of replacing it.</param>
    /// <param name="mayReplace">Whether the stored definition may become another one.</param>
    /// <param name="asks">Whether a person must agree before stored settings are removed.</param>
    private static async Task<int> DefineAsync(
        CommandContext context,
        SubscriptionClient subscription,
        JsonObject definition,
        bool merges,
        bool mayReplace,
        bool asks
    )
    {
        var changed = "";
        var endsWebhook = false;
        if (await subscription.GetAsync(context.Cancellation) is { } existing)
        {
            var stored = JsonNode.Parse(existing.Json)!["definition"]!.AsObject();
            definition = merges ? DefinitionJson.Merge(stored, definition) : definition;
            changed = string.Join(", ", DefinitionJson.Differences(stored, definition));
            endsWebhook = stored["push"] is not null && definition["push"] is null;
            if (changed.Length > 0 && !mayReplace)
            {
                return context.Fail(
                    ExitCodes.PreconditionFailed,
                    "precondition-failed",
                    $"subscription '{existing.Name}' already exists, and differs in {changed}"
                );
            }

            if (!merges && string.Join("; ", DefinitionJson.Removals(stored, definition)) is [_, ..] removed)
            {
                await context.Terminal.Error.WriteLineAsync(
                    $"raftctl: this removes the settings that it does not name: {RowText.Printable(removed)}"
                );
                if (asks)
                {
                    await Confirmation.AskAsync(context, "Remove them?");
                }
            }
        }

        var json = Encoding.UTF8.GetBytes(definition.ToJsonString());
        await ReportAsync(context, await subscription.DefineAsync(json, context.Cancellation));
        if (changed.Length > 0 && !merges)
        {
            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: the definition was replaced, which changed {changed}. To keep what the options do not "
                    + "specify, add --or-change."
            );
        }

        if (endsWebhook)
        {
            await context.Terminal.Error.WriteLineAsync(
                "raftctl: the subscription is now a pull queue instead of a webhook, and its signing secret "
                    + "and headers are deleted. To push again, specify --url and each --header, and give the "
                    + "receiver the new secret."
            );
        }

        return ExitCodes.Ok;
    }

    /// <summary>Sets a property, which may be nested one level, as <c>push.url</c> is.</summary>
    private static void Set(JsonObject definition, string member, JsonNode value)
    {
        if (member.Split('.') is not [var outer, var inner])
        {
            definition[member] = value;
            return;
        }

        if (definition[outer] is not JsonObject)
        {
            definition[outer] = new JsonObject();
        }

        definition[outer]![inner] = value;
    }

    private static JsonNode ValueOf(string option, Shape shape, string[] words) =>
        shape switch
        {
            Shape.Text => JsonValue.Create(words[0]),
            Shape.Number
                when long.TryParse(words[0], NumberStyles.None, CultureInfo.InvariantCulture, out var number) =>
                JsonValue.Create(number),
            Shape.Number => throw new ArgumentException($"{option} takes an integer, not '{words[0]}'."),
            Shape.Words => ListOf(
                words.SelectMany(static word =>
                    word.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                )
            ),
            Shape.Texts => ListOf(words),
            _ => HeadersOf(words),
        };

    private static JsonArray ListOf(IEnumerable<string> words) =>
        new([.. words.Select(static word => (JsonNode)JsonValue.Create(word))]);

    private static JsonObject HeadersOf(string[] lines)
    {
        var headers = new JsonObject();
        foreach (var line in lines)
        {
            // The message leaves the text out: it may be a secret.
            var parts = line.Split(':', 2, StringSplitOptions.TrimEntries);
            headers[parts[0]] =
                parts.Length == 2
                    ? parts[1]
                    : throw new ArgumentException("--header takes a name, a colon and a value, such as 'X-Shop: 7'.");
        }

        return headers;
    }

    /// <summary>Prints only the secret to standard output, so that a script can capture it.</summary>
    private static async Task ReportAsync(CommandContext context, DefinedSubscription defined)
    {
        var terminal = context.Terminal;
        var done = $"{(defined.IsNew ? "made" : "stored")} subscription {defined.Name}";
        if (context.Json || defined.Secret is null)
        {
            await terminal.Out.WriteLineAsync(context.Json ? defined.Json : done);
            return;
        }

        await terminal.Error.WriteLineAsync($"raftctl: {done}. Keep its signing secret: it is shown only this once.");
        await terminal.Out.WriteLineAsync(defined.Secret);
    }
}
