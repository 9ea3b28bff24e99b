using System.CommandLine;
using System.CommandLine.Completions;
using System.CommandLine.Parsing;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Completes the names of tables, columns and indexes when the user presses Tab in a shell. It asks the cluster for
/// them. It also completes the names of contexts.
/// </summary>
internal sealed class NameCompletion(Terminal terminal, GlobalOptions globals)
{
    // The user is waiting at the prompt, so read from any node, and give up quickly.
    private static readonly ReadOptions _brief = new()
    {
        Consistency = Consistency.Local,
        Patience = TimeSpan.FromSeconds(2),
    };

    private delegate Task<IEnumerable<string>> Names(RaftClusterClient client, string table);

    internal void Extend(RootCommand root)
    {
        globals.Context.CompletionSources.Add(_ => Contexts());
        var commands = root.Subcommands.Single(static command => command.Name == "context").Subcommands;
        foreach (var name in commands.SelectMany(static command => command.Arguments))
        {
            name.CompletionSources.Add(at => ArgumentAt(at) == name ? Contexts() : []);
        }

        ExtendBelow(root);
    }

    private IEnumerable<CompletionItem> Contexts()
    {
        try
        {
            return ContextFile.Read(terminal).Contexts.Select(static context => new CompletionItem(context.Name));
        }
        catch (IOException)
        {
            // The command itself will say why the file can't be read.
            return [];
        }
    }

    /// <summary>Adds completions to the arguments and options of all commands below this one.</summary>
    private void ExtendBelow(Command parent)
    {
        foreach (var command in parent.Subcommands)
        {
            foreach (var symbol in command.Arguments.Concat<Symbol>(command.Options))
            {
                switch (symbol, NamesOf(parent.Name, command.Name, symbol.Name))
                {
                    case (Option option, { } names):
                        option.CompletionSources.Add(at => Ask(at, names));
                        break;
                    case (Argument argument, { } names):
                        argument.CompletionSources.Add(at => ArgumentAt(at) == argument ? Ask(at, names) : []);
                        break;
                }
            }

            ExtendBelow(command);
        }
    }

    /// <summary>
    /// Chooses the lookup for an argument or option, by its name and those of its command and that command's parent;
    /// null if it gets no completions.
    /// </summary>
    private static Names? NamesOf(string group, string command, string symbol) =>
        (group, command, symbol) switch
        {
            (_, _, "table" or "--table") or ("table", _, "name") => TablesAsync,
            (_, _, "column" or "columns") or (_, "add", "--column") => ColumnsAsync,
            (_, _, "--where") => FiltersAsync,
            (_, not "create", "index" or "--index") => IndexesAsync,
            _ => null,
        };

    /// <summary>
    /// The argument that the cursor is at; null for an option. The parser asks every argument of a command for
    /// completions, so each must check this. It is the first argument that has no value yet, has the word that is being
    /// typed, or takes several values.
    /// </summary>
    private static Argument? ArgumentAt(CompletionContext at) =>
        at.WordToComplete.StartsWith('-')
            ? null
            : at.ParseResult.CommandResult.Command.Arguments.FirstOrDefault(argument =>
                at.ParseResult.GetResult(argument)?.Tokens is not [.., var last]
                || last.Value == at.WordToComplete
                || argument.Arity.MaximumNumberOfValues > 1
            );

    private IEnumerable<CompletionItem> Ask(CompletionContext at, Names names)
    {
        var parsed = at.ParseResult;
        var table = parsed.CommandResult.Children.FirstOrDefault(static child =>
            child is ArgumentResult { Argument.Name: "table" } or OptionResult { Option.Name: "--table" }
        );
        try
        {
            if (Target.Of(parsed, terminal, globals) is not { } target)
            {
                return [];
            }

            using var client = new RaftClusterClient(globals.ClientOptions(parsed, terminal, target));
            var found = BlockingCalls.Run(() => names(client, table?.Tokens is [var name] ? name.Value : "kv"));
            // The shell would expand special characters in a completion, so offer only plain words.
            return found
                .Where(static word =>
                    word.All(static letter => char.IsLetterOrDigit(letter) || letter is '_' or '.' or '-' or ':')
                )
                .Select(static word => new CompletionItem(word));
        }
        catch (Exception failed) when (failed is InvalidOperationException || Failure.Of(failed) is not null)
        {
            // The line is incomplete, or the cluster is away. The command itself will say so.
            return [];
        }
    }

    private static async Task<IEnumerable<string>> TablesAsync(RaftClusterClient client, string _) =>
        (await client.Tables.ListAsync(_brief)).Select(static table => table.Name!);

    private static async Task<IEnumerable<string>> ColumnsAsync(RaftClusterClient client, string table) =>
        ((await client.Tables.GetAsync(table, _brief))?.Columns ?? []).Select(static column => column.Name);

    private static async Task<IEnumerable<string>> FiltersAsync(RaftClusterClient client, string table) =>
        (await ColumnsAsync(client, table)).Select(static column => column + ":");

    private static async Task<IEnumerable<string>> IndexesAsync(RaftClusterClient client, string table) =>
        (await client.Table(table).Indexes.ListAsync(_brief)).Select(static index => index.Name);
}
