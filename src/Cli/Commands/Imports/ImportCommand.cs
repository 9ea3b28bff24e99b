using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary><c>raftctl import</c>: writes the rows of a file, which may come from another store.</summary>
internal static class ImportCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var file = new Argument<string?>("file")
        {
            Description = "The file; '-' for standard input.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var etcd = new EtcdOptions();
        var table = new Option<string?>("--table")
        {
            Description = "The table to write to; it must exist, unless --create creates it. Default: kv.",
            HelpName = "name",
        };
        var prefix = new Option<string?>("--prefix")
        {
            Description = "Only rows with this key prefix.",
            HelpName = "prefix",
        };
        var to = new Option<string?>("--to")
        {
            Description = "Replaces the --prefix of each key with this prefix.",
            HelpName = "prefix",
        };
        var format = new Option<ImportFormat?>("--format")
        {
            Description =
                "The file's format, if raftctl can't detect it: csv, json or ndjson; or the program that exported it: "
                + "raftctl (text), etcd (keys and values in base64) or consul (values in base64).",
            HelpName = "name",
        };
        var batch = new Option<bool>("--batch")
        {
            Description =
                "Writes up to 1,000 rows in one revision, which is much faster. CSV, --key and --generate-keys imply it.",
        };
        var keep = new Option<bool>("--keep-existing") { Description = "Does not overwrite existing rows." };
        var leased = new Option<bool>("--with-leased")
        {
            Description = "Imports all rows that had a lease as permanent rows, without a lease.",
        };
        var skip = new Option<bool>("--skip-refused")
        {
            Description =
                "Reports and skips each row that can't be written. The exit code is 6 if any row was skipped.",
        };
        var command = new Command(
            "import",
            "Imports rows from CSV with a header, from a JSON array of objects, or from NDJSON.\n\n"
                + "JSON needs --key or --generate-keys, unless it is the output of 'raftctl export', 'raftctl list "
                + "--json', 'etcdctl get --prefix -w json' or 'consul kv export'.\n"
                + "A file is checked to its end before anything is written. If two rows have the same key, the later "
                + "one wins. If the import is interrupted, run it again.\n\n"
                + "With --from-etcd it copies a running etcd instead, with its leases, and follows its changes. It "
                + "takes ETCDCTL_CACERT, ETCDCTL_CERT,\n"
                + "ETCDCTL_KEY, ETCDCTL_USER and ETCDCTL_PASSWORD as etcdctl does."
        )
        {
            file,
            table,
            format,
        };
        var csvOptions = new CsvOptionsOf(command);
        Option[] lessCommon = [prefix, to, batch, keep, leased, skip, etcd.From, etcd.Others, etcd.UntilEqual];
        Array.ForEach(lessCommon, command.Add);
        command.Validators.Add(result =>
        {
            if (result.GetResult(to) is not null && result.GetResult(prefix) is null)
            {
                result.AddError("--to requires --prefix, the key prefix to replace.");
            }

            var stated = result.Given(format);
            if (stated is not (null or ImportFormat.Csv) && csvOptions.FirstIn(result, onlyForCsv: true) is { } forCsv)
            {
                result.AddError($"{forCsv.Name} applies only to CSV, but --format specifies another format.");
            }

            if (
                stated is ImportFormat.Raftctl or ImportFormat.Etcd or ImportFormat.Consul
                && csvOptions.MakesKeys(result)
            )
            {
                result.AddError("An export has its own keys: omit --format, or --key and --generate-keys.");
            }

            // The listed options apply only to files, so they are errors with --from-etcd.
            if (etcd.Validate(result, file, [table, format, keep, leased, batch, .. csvOptions.All]) is { } error)
            {
                result.AddError(error);
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var parsed = context.Parsed;
                    if (parsed.GetValue(etcd.From) is not null)
                    {
                        return await etcd.RunAsync(
                            context,
                            client,
                            globals,
                            new EtcdPlan(
                                parsed.GetValue(prefix) ?? "",
                                parsed.GetValue(to),
                                parsed.GetValue(etcd.Others),
                                parsed.GetValue(skip),
                                parsed.GetValue(etcd.UntilEqual)
                            )
                        );
                    }

                    var plan = new ImportPlan(
                        parsed.GetValue(table),
                        parsed.GetValue(prefix) ?? "",
                        parsed.GetValue(to),
                        parsed.GetValue(keep),
                        parsed.GetValue(leased),
                        parsed.GetValue(skip)
                    );
                    var name = InputFile.Named(parsed.GetRequiredValue(file)!);
                    if (name == "-" && terminal.IsTyped)
                    {
                        await terminal.Error.WriteLineAsync("Type the rows; Ctrl-D on a line of its own ends them.");
                    }

                    await using var input =
                        name == "-" ? terminal.In : await InputFile.OpenAsync(name, context.Cancellation);
                    await using var source = new ImportSource(name, input);
                    var options = csvOptions.From(parsed);
                    var stated = parsed.GetValue(format);
                    var isCsv = stated is null
                        ? csvOptions.FirstIn(parsed.CommandResult, onlyForCsv: true) is not null
                            || await source.IsCsvAsync(
                                csvOptions.FirstIn(parsed.CommandResult) is not null,
                                context.Cancellation
                            )
                        : stated is ImportFormat.Csv;
                    plan = plan with { Batches = isCsv || options.MakesKeys || parsed.GetValue(batch) };
                    var import = new FileImport(context, client, plan, source, options);
                    return isCsv ? await import.CsvAsync()
                        : options.MakesKeys ? await import.ObjectsAsync()
                        : await import.ExportAsync(stated is ImportFormat.Json or ImportFormat.Ndjson ? null : stated);
                },
                static options => options with { GatherWrites = true }
            )
        );
        return command;
    }
}
