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
                "The program that wrote the file, if raftctl can't detect it: raftctl (text), "
                + "etcd (keys and values in base64), consul (values in base64) or csv.",
            HelpName = "name",
        };
        var batch = new Option<bool>("--batch")
        {
            Description =
                "Writes up to 1,000 rows in one revision, which is much faster. CSV is always written this way.",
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
            "Imports rows from a file: CSV with a header, or the output of 'raftctl list --json', 'etcdctl get "
                + "--prefix -w json', or 'consul kv export'.\n"
                + "That output may be filtered with jq.\n\n"
                + "A row that expires gets the time that it had left (ttlMs). A row with a lease is left out if the "
                + "file does not include that time.\n"
                + "A file is read to its end before anything is written, so that a\n"
                + "mistake in it changes nothing. Many rows are written at once. If two rows have the same key, the "
                + "later one wins. If the import is interrupted, run it again.\n\n"
                + "With --from-etcd it copies a running etcd instead, with its leases, and follows its changes. It "
                + "takes ETCDCTL_CACERT, ETCDCTL_CERT,\n"
                + "ETCDCTL_KEY, ETCDCTL_USER and ETCDCTL_PASSWORD as etcdctl does."
        )
        {
            file,
            etcd.From,
            etcd.Others,
            etcd.UntilEqual,
            table,
            prefix,
            to,
            format,
            batch,
            keep,
            leased,
            skip,
        };
        var csvOptions = new CsvOptionsOf(command);
        command.Validators.Add(result =>
        {
            if (result.GetResult(to) is not null && result.GetResult(prefix) is null)
            {
                result.AddError("--to requires --prefix, the key prefix to replace.");
            }

            if (result.Given(format) is not (null or ImportFormat.Csv) && csvOptions.FirstIn(result) is { } forCsv)
            {
                result.AddError($"{forCsv.Name} applies only to CSV, but --format specifies another format.");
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

                    await using var source =
                        name == "-" ? terminal.In : await InputFile.OpenAsync(name, context.Cancellation);
                    var csv = csvOptions.From(parsed);
                    var isCsv = parsed.GetValue(format) is { } stated
                        ? stated is ImportFormat.Csv
                        : csvOptions.FirstIn(parsed.CommandResult) is not null || LooksLikeCsv(name, source);
                    var import = new FileImport(
                        context,
                        client,
                        plan with
                        {
                            Batches = isCsv || parsed.GetValue(batch),
                        },
                        source,
                        csv.Encoding,
                        canRewind: name != "-" && source.CanSeek
                    );
                    return isCsv ? await import.CsvAsync(csv) : await import.JsonAsync(parsed.GetValue(format));
                },
                static options => options with { GatherWrites = true }
            )
        );
        return command;
    }

    /// <summary>Whether a file's name says CSV, and its first character does not say JSON.</summary>
    private static bool LooksLikeCsv(string name, Stream source)
    {
        if (!source.CanSeek || Path.GetExtension(name).ToUpperInvariant() is not (".CSV" or ".TSV"))
        {
            return false;
        }

        // The reader skips a byte order mark.
        using var text = new StreamReader(source, leaveOpen: true);
        var first = text.Read();
        source.Position = 0;
        return first is not ('{' or '[');
    }
}
