using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary>Builds the command tree of <c>raftctl</c>, parses the command line and runs the command.</summary>
internal static class Raftctl
{
    /// <summary>Disables response files, because an argument that starts with '@' names a value's file.</summary>
    internal static readonly ParserConfiguration Grammar = new() { ResponseFileTokenReplacer = null };

    internal static async Task<int> RunAsync(string[] args, Terminal terminal, CancellationToken cancellation)
    {
        // Accept the common forms 'raftctl help put' and 'raftctl version'.
        args = args switch
        {
            ["help", "all"] => ["--help", "all"],
            ["help", .. var about] => [.. about, "--help"],
            ["version"] => ["--version"],
            _ => args,
        };
        // The parser would take the 'all' of '--help all' for a key or a name.
        var fullHelp = args is [.., "--help" or "-h" or "-?", "all"] && !args.Contains("--");
        args = fullHelp ? args[..^1] : args;
        // A shell's tab completion calls raftctl with the directive [suggest].
        var completes = args is [var first, ..] && first.StartsWith("[suggest", StringComparison.Ordinal);
        var root = Root(terminal, completes, fullHelp);
        string? wrongOption = null;
        var words = completes ? args : OptionWords.Disambiguate(root, args, out wrongOption);
        var parsed = root.Parse(words, Grammar);
        // 'lock list' parses as acquiring a lock named "list". With no command to run, it means 'lock status'.
        if (LockCommand.MeansList(parsed))
        {
            parsed = Root(terminal).Parse(LockCommand.ForList(words), Grammar);
        }

        var errors = ErrorsOf(parsed, wrongOption);
        if (errors.Length > 0)
        {
            foreach (var message in errors)
            {
                await terminal.Error.WriteLineAsync($"raftctl: {message}", CancellationToken.None);
            }

            await terminal.Error.WriteLineAsync(
                $"See '{Path(ParseErrors.HelpOf(parsed))} --help'.",
                CancellationToken.None
            );
            return ExitCodes.Usage;
        }

        if (!args.Contains("--json") && WildcardPrefixOf(parsed) is { } pattern)
        {
            await terminal.Error.WriteLineAsync(
                "raftctl: --prefix is a key prefix, not a pattern: write "
                    + $"'{pattern.TrimEnd('*')}'. '{pattern}' matches only keys with a literal *.",
                CancellationToken.None
            );
        }

        var configuration = new InvocationConfiguration
        {
            Output = terminal.Out,
            Error = terminal.Error,
            EnableDefaultExceptionHandler = false,
            // raftctl handles signals itself, so that a second one can force the shutdown.
            ProcessTerminationTimeout = null,
        };
        return await parsed.InvokeAsync(configuration, cancellation);
    }

    internal static RootCommand Root(Terminal terminal, bool completes = false, bool fullHelp = false)
    {
        var globals = new GlobalOptions();
        var root = new RootCommand("Runs and manages a RaftCluster, and reads and writes its data.")
        {
            globals.Endpoints,
            globals.Context,
            globals.TokenFile,
            globals.Authorities,
            globals.Certificate,
            globals.Key,
            globals.SessionFile,
            globals.ReadFrom,
            globals.HedgeWrites,
            globals.Json,
            globals.Timeout,
            UpCommand.Create(terminal, globals),
            ContextCommand.Create(terminal, globals),
            StatusCommand.Create(terminal, globals),
            GetCommand.Create(terminal, globals),
            PutCommand.Create(terminal, globals),
            DeleteCommand.Create(terminal, globals),
            ListCommand.Create(terminal, globals),
            HistoryCommand.Create(terminal, globals),
            ImportCommand.Create(terminal, globals),
            ExportCommand.Create(terminal, globals),
            WatchCommand.Create(terminal, globals),
            SubscriptionCommand.Create(terminal, globals),
            AddCommand.Create(terminal, globals),
            AppendCommand.Create(terminal, globals),
            TxnCommand.Create(terminal, globals),
            TableCommand.Create(terminal, globals),
            RowCommand.Create(terminal, globals),
            IndexCommand.Create(terminal, globals),
            LeaseCommand.Create(terminal, globals),
            LockCommand.Create(terminal, globals),
            ElectCommand.Create(terminal, globals),
            MemberCommand.Create(terminal, globals),
            PlacementCommand.Create(terminal, globals),
            SiteCommand.Create(terminal, globals),
            ConflictCommand.Create(terminal, globals),
            TokenCommand.Create(terminal, globals),
            IssuerCommand.Create(terminal, globals),
            WhoAmICommand.Create(terminal, globals),
            DeviceCommand.Create(terminal, globals),
            CertCommand.Create(terminal, globals),
            BackupCommand.Create(terminal, globals),
            UndoCommand.Create(terminal, globals),
            RecoverCommand.Create(terminal, globals),
            LogCommand.Create(terminal, globals),
            CompactCommand.Create(terminal, globals),
            DoctorCommand.Create(terminal, globals),
            TopCommand.Create(terminal, globals),
            BundleCommand.Create(terminal, globals),
            LeaderCommand.Create(terminal, globals),
            FailoverCommand.Create(terminal, globals),
            NodeCommand.Create(terminal, globals),
            RollingRestartCommand.Create(terminal, globals),
            UpgradeCommand.Create(terminal, globals),
            CompletionCommand.Create(terminal),
            ExitCodesCommand.Create(terminal, globals),
        };
        // An argument that starts with a slash is more likely a key or value than a request for help.
        var help = root.Options.OfType<System.CommandLine.Help.HelpOption>().Single();
        help.Aliases.Remove("/h");
        help.Aliases.Remove("/?");
        ExampleHelp.Extend(root, terminal, fullHelp);
        EmptyNames.RejectIn(root);
        IdempotencyKeyOption.Extend(root, path: "");
        // The help lists an argument's completions too, and must not ask a cluster for them.
        if (completes)
        {
            new NameCompletion(terminal, globals).Extend(root);
        }

        return root;
    }

    /// <summary>The errors that keep a command line from running; empty if it has none.</summary>
    private static string[] ErrorsOf(ParseResult parsed, string? wrongOption)
    {
        // The parser's errors would only follow from these.
        if ((RunningCommand.Validate(parsed) ?? wrongOption) is { } cause)
        {
            return [cause];
        }

        if (parsed.Errors.Count > 0)
        {
            return [.. ParseErrors.Of(parsed)];
        }

        // The parser accepts a mistyped option as a key or a value, and the real value would then be lost.
        return ParseErrors.OfArguments(parsed) is { } misplaced ? [misplaced] : [];
    }

    /// <summary>
    /// The value of <c>--prefix</c> if it ends in <c>*</c>, and so was most likely meant as a pattern; otherwise null.
    /// </summary>
    private static string? WildcardPrefixOf(ParseResult parsed) =>
        parsed
            .CommandResult.Children.OfType<System.CommandLine.Parsing.OptionResult>()
            .Where(option => option.Option.Name == "--prefix")
            .SelectMany(option => option.Tokens)
            .Select(word => word.Value)
            .FirstOrDefault(value => value.EndsWith('*'));

    private static string Path(System.CommandLine.Parsing.CommandResult command) =>
        ExampleHelp.PathOf(command) is { Length: > 0 } path ? $"raftctl {path}" : "raftctl";
}
