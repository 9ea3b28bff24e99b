using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl import</c>: writes the rows of a file, which may come from another store.</summary>
internal static class ImportCommand
{
    /// <summary>The number of concurrent writes, which the client batches into shared requests.</summary>
    private const int Concurrency = 512;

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
            Description = "The table to write to; it must exist. Default: kv.",
            HelpName = "name",
        };
        var prefix = new Option<string?>("--prefix")
        {
            Description = "Only rows with this key prefix.",
            HelpName = "prefix",
        };
        var to = new Option<string?>("--to")
        {
            Description = "Replaces the prefix of the keys; with --prefix.",
            HelpName = "prefix",
        };
        var format = new Option<ImportFormat?>("--format")
        {
            Description =
                "The program that wrote the file, if raftctl can't detect it: raftctl (text), "
                + "etcd (keys and values in base64) or consul (values in base64).",
            HelpName = "name",
        };
        var keep = new Option<bool>("--keep-existing") { Description = "Does not overwrite existing rows." };
        var leased = new Option<bool>("--with-leased")
        {
            Description = "Writes all rows that had a lease, without one: from now on they stay.",
        };
        var skip = new Option<bool>("--skip-refused")
        {
            Description = "Names each row that can't be written, and continues without it; ends with exit code 6 then.",
        };
        var command = new Command(
            "import",
            "Writes the rows of a file: as 'raftctl list --json' prints them, "
                + "'etcdctl get --prefix -w json', or 'consul kv export', also when\n"
                + "jq has taken a part of them.\n\n"
                + "A row that expires gets the time that it had left (ttlMs). "
                + "A row with a lease is left out if the file "
                + "does not include that time.\n"
                + "A file is read to its end before anything is written, so that a\n"
                + "mistake in it changes nothing. Many rows are written at once. "
                + "Of two rows with one key the later one counts. If it is interrupted, run it again.\n\n"
                + "With --from-etcd it copies a running etcd instead, with its leases, "
                + "and follows its changes. It takes ETCDCTL_CACERT, ETCDCTL_CERT,\n"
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
            keep,
            leased,
            skip,
        };
        command.Validators.Add(result =>
        {
            if (result.GetResult(to) is not null && result.GetResult(prefix) is null)
            {
                result.AddError("--to requires --prefix, which it replaces.");
            }

            // The listed options apply only to files, so they are errors with --from-etcd.
            if (etcd.Validate(result, file, [table, format, keep, leased]) is { } error)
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
                    return await ImportFileAsync(context, client, name, parsed.GetValue(format), plan);
                },
                static options => options with { GatherWrites = true }
            )
        );
        return command;
    }

    /// <summary>Imports a file, or standard input for <c>-</c>. A null format is detected from the rows.</summary>
    private static async Task<int> ImportFileAsync(
        CommandContext context,
        RaftClusterClient client,
        string name,
        ImportFormat? format,
        ImportPlan plan
    )
    {
        var terminal = context.Terminal;
        var isStandardInput = name == "-";
        if (isStandardInput && terminal.IsTyped)
        {
            await terminal.Error.WriteLineAsync("Type the rows; Ctrl-D on a line of its own ends them.");
        }

        await using var source = isStandardInput ? terminal.In : await InputFile.OpenAsync(name, context.Cancellation);

        // A file that can be read twice is validated first, which also counts its rows. A pipe is written as it
        // arrives, and its total stays unknown.
        long? total = null;
        if (!isStandardInput && source.CanSeek)
        {
            total = await new ProgressLine(terminal).WhileAsync(
                Task.Run(() => CheckAsync(source, format, plan, context.Cancellation)),
                static () => "checking the file"
            );
            source.Position = 0;
        }

        await using var text = await InputText.Utf8Async(source, context.Cancellation);
        return await new ImportRun(context, client, plan, total).WriteAsync(
            new ImportReader(text, format),
            Concurrency
        );
    }

    /// <summary>Validates the entire file before anything is written.</summary>
    /// <returns>How many rows are to be written.</returns>
    private static async Task<long> CheckAsync(
        Stream source,
        ImportFormat? format,
        ImportPlan plan,
        CancellationToken cancellation
    )
    {
        var rows = 0L;
        await using var text = await InputText.Utf8Async(source, cancellation);
        await foreach (var row in new ImportReader(text, format).ReadAsync(cancellation))
        {
            // Skip the rows outside the prefix, and those that had a lease and have no usable remaining time.
            if (!plan.Matches(row) || plan.LeavesOut(row))
            {
                continue;
            }

            rows++;
            if (!plan.SkipsRejected && plan.Validate(row) is { } error)
            {
                throw new InvalidDataException(
                    $"{ImportRun.DescribeRow(row)} can't be written, and so nothing was: {error}"
                );
            }
        }

        return rows;
    }
}
