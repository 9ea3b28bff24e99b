using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary><c>raftctl delete</c> and <c>row delete</c>: removes one row, or all rows of a prefix at once.</summary>
internal static class DeleteCommand
{
    /// <param name="terminal">The command's input and output.</param>
    /// <param name="globals">The options that every command knows.</param>
    /// <param name="table">The table's argument, for <c>row delete</c>; null for <c>kv</c>.</param>
    internal static Command Create(Terminal terminal, GlobalOptions globals, Argument<string>? table = null)
    {
        var key = new Argument<string?>("key") { Description = "The row's key.", Arity = ArgumentArity.ZeroOrOne };
        var prefix = new Option<string?>("--prefix")
        {
            Description = "Removes every row with this key prefix, in one transaction.",
            HelpName = "prefix",
        };
        var all = new Option<bool>("--all")
        {
            Description = "Removes every row: needed when the prefix is empty or left out.",
        };
        var command = new Command("delete", "Removes a row, or all rows with a prefix.") { prefix, all };
        if (table is not null)
        {
            command.Add(table);
        }

        command.Add(key);
        var write = new WriteOptionsOf(command);
        var quorum = table is null ? null : new QuorumOptionsOf(command, writes: true, replaces: true);
        command.Validators.Add(result =>
        {
            // Exactly one of the two forms must be used.
            var deletesOne = result.Given(key) is not null;
            var deletesMany = result.Given(prefix) is not null || result.Given(all);
            if (deletesOne == deletesMany)
            {
                result.AddError("Specify a key, --prefix or --all.");
            }
            else if (deletesMany && string.IsNullOrEmpty(result.Given(prefix)) && !result.Given(all))
            {
                result.AddError("An empty prefix matches every row: add --all to delete all rows.");
            }
            else if (result.Given(all) && !string.IsNullOrEmpty(result.Given(prefix)))
            {
                result.AddError("--all removes every row, --prefix only some: choose one.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var (parsed, cancellation) = (context.Parsed, context.Cancellation);
                    var options = write.From(context);
                    options = quorum?.ApplyTo(options, parsed) ?? options;
                    var rows = table is null ? null : client.Table(parsed.GetRequiredValue(table));
                    var one = parsed.GetValue(key);
                    var many = one is null ? parsed.GetValue(prefix) ?? "" : null;
                    var deleting = many switch
                    {
                        null => rows?.DeleteAsync(one!, options, cancellation)
                            ?? client.DeleteAsync(one!, options, cancellation),
                        // The validator allows an empty prefix only with --all.
                        "" => rows?.DeleteAllAsync(options, cancellation)
                            ?? client.DeleteAllAsync(options, cancellation),
                        _ => rows?.DeletePrefixAsync(many, options, cancellation)
                            ?? client.DeletePrefixAsync(many, options, cancellation),
                    };
                    var result = await deleting;
                    return await WriteReport.DeleteAsync(context, one, many, options, result);
                }
            )
        );
        return command;
    }
}
