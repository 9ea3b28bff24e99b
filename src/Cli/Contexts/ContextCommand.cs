using System.CommandLine;
using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary><c>raftctl context</c>: saves how to reach a cluster under a name. It talks to no cluster.</summary>
internal sealed class ContextCommand(Terminal terminal, GlobalOptions globals)
{
    private readonly Argument<string> _name = new("name") { Description = "The context's name." };

    private readonly Argument<string?> _shownName = new("name")
    {
        Description = "The context's name. Default: the selected context.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new ContextCommand(terminal, globals).Build();

    private Command Build() =>
        new(
            "context",
            "Saves a cluster's endpoints, CA, token file and client certificate under a name.\n\n"
                + "A command uses the context of --context, of RAFT_CONTEXT, or else of 'context use'. Flags and\n"
                + "variables win over it. Other endpoints that they name never get its token."
        )
        {
            Subcommand(
                "add",
                "Saves a context, or replaces the one with that name.\n\n"
                    + "It takes --endpoints, and optionally --ca, --token-file, --cert and --cert-key.\n"
                    + "It reads no variables. It stores the files' absolute paths, and not their content.",
                AddAsync,
                _name
            ),
            Subcommand("use", "Makes a context the current one, in all your shells.", UseAsync, _name),
            Subcommand("unset", "Leaves no context current, so that commands use the cluster of 'up'.", UnsetAsync),
            Subcommand("list", "Lists the contexts, and marks the selected one with *.", ListAsync),
            Subcommand("show", "Shows a context's endpoints and files.", ShowAsync, _shownName),
            Subcommand("remove", "Removes a context. The files that it names stay.", RemoveAsync, _name),
        };

    private Command Subcommand(
        string name,
        string description,
        Func<CommandContext, Task<int>> action,
        Argument? argument = null
    )
    {
        var command = new Command(name, description);
        if (argument is not null)
        {
            command.Add(argument);
        }

        command.SetAction(CommandContext.Action(terminal, globals, action));
        return command;
    }

    private async Task<int> AddAsync(CommandContext context)
    {
        var parsed = context.Parsed;
        var name = parsed.GetRequiredValue(_name);
        if (FindMistake(parsed, name) is { } mistake)
        {
            return context.Fail(ExitCodes.Usage, "usage", mistake, "See 'raftctl context add --help'.");
        }

        if (Target.ParseEndpoints(parsed.GetValue(globals.Endpoints)!, terminal) is not { } nodes)
        {
            return ExitCodes.Usage;
        }

        // An endpoint without a scheme means plain HTTP, where the token would travel unencrypted.
        var expectsTls =
            (parsed.GetValue(globals.Authorities) ?? parsed.GetValue(globals.Certificate)) is { Length: > 0 };
        if (expectsTls && nodes.Any(static node => node.Scheme == Uri.UriSchemeHttp))
        {
            return context.Fail(
                ExitCodes.Usage,
                "usage",
                "with --ca or --cert, the endpoints must begin with https://"
            );
        }

        var added = new SavedContext(
            name,
            [.. nodes.Select(static node => node.AbsoluteUri.TrimEnd('/'))],
            parsed.GetValue(globals.Authorities),
            parsed.GetValue(globals.TokenFile),
            parsed.GetValue(globals.Certificate),
            parsed.GetValue(globals.Key)
        ).RootedAt(Directory.GetCurrentDirectory());
        CheckFiles(added);
        var before = await ContextFile.UpdateAsync(
            context,
            saved =>
                saved with
                {
                    Contexts =
                    [
                        .. Without(saved, name).Append(added).OrderBy(static each => each.Name, StringComparer.Ordinal),
                    ],
                }
        );
        var isSelected = before.Current == name;
        var done = $"{(before.Find(name) is null ? "saved" : "replaced")} the context {name}";
        return await ReportAsync(
            context,
            added,
            isSelected,
            isSelected ? done : $"{done}; 'raftctl context use {name}' selects it"
        );
    }

    private string? FindMistake(ParseResult parsed, string name)
    {
        Option[] unsaved =
        [
            globals.Context,
            globals.SessionFile,
            globals.ReadFrom,
            globals.HedgeWrites,
            globals.Timeout,
        ];
        if (Array.Find(unsaved, option => parsed.GetResult(option) is { Implicit: false }) is { } given)
        {
            return $"a context does not store {given.Name}";
        }

        return !SavedContext.IsName(name) ? $"'{name}' is invalid: {SavedContext.NameRule}"
            : parsed.GetValue(globals.Endpoints) is null ? "a context needs --endpoints, such as https://10.0.0.1:8001"
            : parsed.GetValue(globals.Key) is not null && parsed.GetValue(globals.Certificate) is null
                ? "--cert-key needs --cert"
            : null;
    }

    /// <exception cref="IOException">A later command could not use one of the files.</exception>
    private void CheckFiles(SavedContext added)
    {
        foreach (var path in new[] { added.Ca, added.TokenFile, added.Cert, added.CertKey }.OfType<string>())
        {
            // A pipe has no length, and opening a named one would block. A shell's <(…) is a link to a pipe.
            var file = new FileInfo(path);
            var real = file.LinkTarget is null ? file : file.ResolveLinkTarget(returnFinalTarget: true);
            if (real is not FileInfo { Exists: true, Length: > 0 })
            {
                throw new IOException(
                    $"{path} is missing, empty or not a regular file. A context needs a file that stays."
                );
            }

            _ = TextFile.ReadBytes(path);
        }

        _ = added.Ca is null ? null : GlobalOptions.ReadAuthorities(added.Ca, terminal);
        _ = added.TokenFile is null ? null : globals.ReadToken(added.TokenFile, terminal);
    }

    private async Task<int> UseAsync(CommandContext context)
    {
        var name = context.Parsed.GetRequiredValue(_name);
        var before = await ContextFile.UpdateAsync(context, saved => saved with { Current = saved.Named(name).Name });
        await WarnOfVariablesAsync(context);
        return await ReportAsync(context, before.Named(name), isSelected: true, $"the current context is {name}");
    }

    private async Task<int> UnsetAsync(CommandContext context)
    {
        _ = await ContextFile.UpdateAsync(context, static saved => saved with { Current = null });
        await WarnOfVariablesAsync(context);
        if (!context.Json)
        {
            await terminal.Out.WriteLineAsync("no context is current");
        }

        return ExitCodes.Ok;
    }

    private async Task<int> RemoveAsync(CommandContext context)
    {
        var name = context.Parsed.GetRequiredValue(_name);
        var before = await ContextFile.UpdateAsync(
            context,
            saved =>
                saved with
                {
                    Contexts = [.. Without(saved, saved.Named(name).Name)],
                    Current = saved.Current == name ? null : saved.Current,
                }
        );
        var done = $"removed the context {name}{(before.Current == name ? "; no context is current" : "")}";
        return await ReportAsync(context, before.Named(name), isSelected: false, done);
    }

    private async Task<int> ListAsync(CommandContext context)
    {
        var saved = ContextFile.Read(terminal);
        var selected = SelectedOf(context, saved);
        var list = new ListOutput(context, "contexts", "name", "selected", "endpoints");
        foreach (var each in saved.Contexts)
        {
            if (context.Json)
            {
                await terminal.Out.WriteLineAsync(JsonOf(each, each.Name == selected));
            }
            else
            {
                list.Add([each.Name, each.Name == selected ? "*" : "", string.Join(',', each.Endpoints)]);
            }
        }

        list.End();
        await WarnOfVariablesAsync(context);
        return ExitCodes.Ok;
    }

    private async Task<int> ShowAsync(CommandContext context)
    {
        var saved = ContextFile.Read(terminal);
        var selected = SelectedOf(context, saved);
        if ((context.Parsed.GetValue(_shownName) ?? selected) is not { } name)
        {
            return context.Fail(
                ExitCodes.NotFound,
                "absent",
                "no context is selected",
                "'raftctl context list' shows the contexts."
            );
        }

        var shown = saved.Named(name);
        (string Name, string? Value)[] fields =
        [
            ("name", shown.Name),
            ("endpoints", string.Join(',', shown.Endpoints)),
            ("ca", shown.Ca),
            ("token-file", shown.TokenFile),
            ("cert", shown.Cert),
            ("cert-key", shown.CertKey),
        ];
        var lines = fields
            .Where(static field => field.Value is not null)
            .Select(static field => $"{field.Name, -12}{RowText.Printable(field.Value!)}");
        await WarnOfVariablesAsync(context);
        return await ReportAsync(context, shown, name == selected, string.Join(terminal.Out.NewLine, lines));
    }

    /// <summary>Names the variables with which other commands would not do what the contexts say.</summary>
    private async Task WarnOfVariablesAsync(CommandContext context)
    {
        string[] variables =
        [
            Target.ContextVariable,
            "RAFT_ENDPOINTS",
            "RAFT_CA",
            "RAFT_TOKEN_FILE",
            "RAFT_TOKEN",
            "RAFT_CERT",
            "RAFT_CERT_KEY",
        ];
        if (!context.Json && Array.FindAll(variables, name => terminal.Variable(name) is not null) is [_, ..] set)
        {
            await terminal.Error.WriteLineAsync(
                $"raftctl: in this shell, these variables win over the current context: {string.Join(", ", set)}"
            );
        }
    }

    private string? SelectedOf(CommandContext context, SavedContexts saved) =>
        Target.NameOf(context.Parsed, terminal, globals) ?? saved.Current;

    private static IEnumerable<SavedContext> Without(SavedContexts saved, string name) =>
        saved.Contexts.Where(each => each.Name != name);

    private async Task<int> ReportAsync(CommandContext context, SavedContext saved, bool isSelected, string text)
    {
        await terminal.Out.WriteLineAsync(context.Json ? JsonOf(saved, isSelected) : text);
        return ExitCodes.Ok;
    }

    private static string JsonOf(SavedContext saved, bool isSelected) =>
        JsonSerializer.Serialize(
            new ContextLine(
                saved.Name,
                isSelected,
                saved.Endpoints,
                saved.Ca,
                saved.TokenFile,
                saved.Cert,
                saved.CertKey
            ),
            CliJson.Readable.ContextLine
        );
}

internal sealed record ContextLine(
    string Name,
    bool Selected,
    IReadOnlyList<string> Endpoints,
    string? Ca,
    string? TokenFile,
    string? Cert,
    string? CertKey
);
