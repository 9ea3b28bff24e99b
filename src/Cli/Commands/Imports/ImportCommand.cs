using System.CommandLine;
using System.CommandLine.Parsing;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl import</c>: writes the rows of a file, which may come from another store.</summary>
internal sealed class ImportCommand
{
    private readonly Argument<string?> _file = new("file")
    {
        Description = "The file; '-' for standard input.",
        Arity = ArgumentArity.ZeroOrOne,
    };
    private readonly EtcdOptions _etcd = new();
    private readonly Option<string?> _table = new("--table")
    {
        Description = "The table to write to; it must exist, unless --create creates it. Default: kv.",
        HelpName = "name",
    };
    private readonly Option<string?> _prefix = new("--prefix")
    {
        Description = "Only rows with this key prefix.",
        HelpName = "prefix",
    };
    private readonly Option<string?> _to = new("--to")
    {
        Description = "Replaces the --prefix of each key with this prefix.",
        HelpName = "prefix",
    };
    private readonly Option<ImportFormat?> _format = new("--format")
    {
        Description =
            "The file's format, if raftctl can't detect it: csv, json or ndjson; or the program that exported it: "
            + "raftctl (text), etcd (keys and values in base64) or consul (values in base64).",
        HelpName = "name",
    };
    private readonly Option<bool> _batch = new("--batch")
    {
        Description =
            "Writes up to 1,000 rows in one revision also for the exports of etcd and Consul, and for bare keys "
            + "and values.",
    };
    private readonly Option<bool> _keep = new("--keep-existing") { Description = "Does not overwrite existing rows." };
    private readonly Option<bool> _leased = new("--with-leased")
    {
        Description = "Imports all rows that had a lease as permanent rows, without a lease.",
    };
    private readonly Option<bool> _skip = new("--skip-refused")
    {
        Description = "Reports and skips each row that can't be written. The exit code is 6 if any row was skipped.",
    };
    private readonly CsvOptionsOf _csvOptions;
    private readonly Command _command;

    private ImportCommand(Terminal terminal, GlobalOptions globals)
    {
        _command = new Command(
            "import",
            "Imports rows from CSV, from a JSON array of objects, or from NDJSON.\n\n"
                + "JSON needs --key or --generate-keys, unless it is the output of 'raftctl export', 'raftctl list "
                + "--json', 'etcdctl get --prefix -w json' or 'consul kv export'.\n"
                + "The input is checked to its end before anything is written. A doubtful cell or a repeated key stops "
                + "the import.\nIf it is interrupted, run it again. With --generate-keys number, add --replace; "
                + "with uuid, delete the written rows first.\n\n"
                + "With --from-etcd it copies a running etcd instead, with its leases, and follows its changes. It "
                + "takes ETCDCTL_CACERT, ETCDCTL_CERT,\n"
                + "ETCDCTL_KEY, ETCDCTL_USER and ETCDCTL_PASSWORD as etcdctl does."
        )
        {
            _file,
            _table,
            _format,
        };
        _csvOptions = new CsvOptionsOf(_command);
        Option[] lessCommon = [_prefix, _to, _batch, _keep, _leased, _skip, _etcd.From, _etcd.Others, _etcd.UntilEqual];
        Array.ForEach(lessCommon, _command.Add);
        _command.Validators.Add(Validate);
        _command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                (context, client) =>
                    context.Parsed.GetValue(_etcd.From) is null
                        ? ImportFileAsync(context, client)
                        : _etcd.RunAsync(context, client, globals, EtcdPlanOf(context.Parsed)),
                static options => options with { GatherWrites = true }
            )
        );
    }

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new ImportCommand(terminal, globals)._command;

    private void Validate(CommandResult result)
    {
        if (result.GetResult(_to) is not null && result.GetResult(_prefix) is null)
        {
            result.AddError("--to requires --prefix, the key prefix to replace.");
        }

        if (result.Given(_keep) && _csvOptions.LastWins(result))
        {
            result.AddError("--keep-existing and --last-wins can't be used together.");
        }

        var stated = result.Given(_format);
        if (stated is ImportFormat.Raftctl or ImportFormat.Etcd or ImportFormat.Consul && _csvOptions.MakesKeys(result))
        {
            result.AddError("An export has its own keys: omit --format, or --key and --generate-keys.");
        }

        // The listed options apply only to files, so they are errors with --from-etcd.
        if (_etcd.Validate(result, _file, [_table, _format, _keep, _leased, _batch, .. _csvOptions.All]) is { } error)
        {
            result.AddError(error);
        }
    }

    private EtcdPlan EtcdPlanOf(ParseResult parsed) =>
        new(
            parsed.GetValue(_prefix) ?? "",
            parsed.GetValue(_to),
            parsed.GetValue(_etcd.Others),
            parsed.GetValue(_skip),
            parsed.GetValue(_etcd.UntilEqual)
        );

    private async Task<int> ImportFileAsync(CommandContext context, RaftClusterClient client)
    {
        var (parsed, terminal) = (context.Parsed, context.Terminal);
        var name = InputFile.Named(parsed.GetRequiredValue(_file)!);
        if (name == "-" && terminal.IsTyped)
        {
            await terminal.Error.WriteLineAsync("Type the rows; Ctrl-D on a line of its own ends them.");
        }

        await using var input = name == "-" ? terminal.In : await InputFile.OpenAsync(name, context.Cancellation);
        using var source = new ImportSource(name, input);
        var options = _csvOptions.From(parsed);
        var format = parsed.GetValue(_format);
        var hasOptions = _csvOptions.FirstIn(parsed.CommandResult) is not null;
        var isCsv = format is null
            ? await source.IsCsvAsync(hasOptions, options.Encoding, context.Cancellation)
            : format is ImportFormat.Csv;
        if (!isCsv && _csvOptions.FirstIn(parsed.CommandResult, onlyForCsv: true) is { Name: var option })
        {
            throw new ArgumentException(
                $"{option} applies only to CSV, but the file's name, its start or --format says that it is not CSV: "
                    + "omit the option, or specify --format csv."
            );
        }

        var plan = new ImportPlan(
            parsed.GetValue(_table),
            parsed.GetValue(_prefix) ?? "",
            parsed.GetValue(_to),
            parsed.GetValue(_keep),
            parsed.GetValue(_leased),
            parsed.GetValue(_skip)
        )
        {
            Batches = isCsv || options.MakesKeys || parsed.GetValue(_batch),
            Generated = options.Generated,
        };

        // JSON is either any objects, whose keys the options give, or the export of a store, which has its own keys.
        var import = new FileImport(context, client, plan, source, options);
        return isCsv ? await import.CsvAsync()
            : options.MakesKeys ? await import.ObjectsAsync()
            : await import.ExportAsync(format is ImportFormat.Json or ImportFormat.Ndjson ? null : format);
    }
}
