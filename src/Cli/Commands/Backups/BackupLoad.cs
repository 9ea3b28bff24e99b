using System.Buffers.Binary;
using System.CommandLine;
using System.ComponentModel;
using System.Globalization;
using RaftCluster.Cli.Up;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl backup load</c>: completes a restore that was made with <c>--rows-later</c>, which leaves out the rows of
/// tables that are too large for one node. It runs <c>raftcluster-node</c> to read those rows from the backup, and
/// sends them to the cluster in batches.
/// </summary>
internal static class BackupLoad
{
    private const int MaxRows = 1000;
    private const int MaxBytes = 1 << 20;

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var file = new Argument<string>("file")
        {
            Description = "The backup file or S3 object that 'backup restore --rows-later' printed.",
        };
        var command = new Command(
            "load",
            "Loads the rows of sharded tables into a cluster that was restored with --rows-later. It can be repeated."
        )
        {
            file,
        };
        var archive = new ArchiveOptions(command, terminal, choosesFiles: false);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    try
                    {
                        var location = ArchiveOptions.ToArgument(context.Parsed.GetRequiredValue(file));
                        return await RunAsync(context, client, [location, .. archive.ToArguments(context.Parsed)]);
                    }
                    catch (Exception failed) when (failed is Win32Exception or UpRejectedException)
                    {
                        return context.Fail(ExitCodes.Local, "node-program", failed.Message);
                    }
                }
            )
        );
        return command;
    }

    private static async Task<int> RunAsync(CommandContext context, RaftClusterClient client, string[] arguments)
    {
        var start = NodeProgram.Find().Start(["backup", "rows", .. arguments]);
        start.RedirectStandardOutput = start.RedirectStandardError = true;
        using var process = ChildProcess.StartWithUtf8(start);
        var progress = new ProgressLine(context.Terminal);
        try
        {
            var errorOutput = process.StandardError.ReadToEndAsync(context.Cancellation);
            var loaded = 0L;
            await using var rows = new BufferedStream(process.StandardOutput.BaseStream, 128 << 10);
            while (await ReadBatchAsync(rows, context.Cancellation) is { Length: > 0 } batch)
            {
                loaded += await client.Tables.LoadRowsAsync(batch, context.Cancellation);
                progress.Show(seconds => $"{loaded} rows, {loaded / seconds:f0} a second");
            }

            progress.End();
            await process.WaitForExitAsync(context.Cancellation);
            await context.Terminal.Error.WriteAsync(await errorOutput);
            if (process.ExitCode == 0)
            {
                await context.Terminal.Out.WriteLineAsync(
                    context.Json
                        ? string.Create(CultureInfo.InvariantCulture, $"{{\"loaded\":{loaded}}}")
                        : string.Create(
                            CultureInfo.InvariantCulture,
                            $"loaded {loaded} rows into the tables that waited for them"
                        )
                );
            }

            return process.ExitCode;
        }
        finally
        {
            process.Kill();
        }
    }

    /// <summary>
    /// Reads a batch of complete rows, each encoded as <c>key length:u16, key, record length:u32, record</c>.
    /// </summary>
    private static async Task<byte[]> ReadBatchAsync(Stream rows, CancellationToken cancellation)
    {
        using var batch = new MemoryStream();
        var length = new byte[sizeof(ushort)];
        try
        {
            for (var count = 0; count < MaxRows && batch.Length < MaxBytes; count++)
            {
                await rows.ReadExactlyAsync(length, cancellation);
                var head = new byte[BinaryPrimitives.ReadUInt16LittleEndian(length) + sizeof(int)];
                await rows.ReadExactlyAsync(head, cancellation);
                var record = new byte[BinaryPrimitives.ReadInt32LittleEndian(head.AsSpan(^sizeof(int)))];
                await rows.ReadExactlyAsync(record, cancellation);
                batch.Write([.. length, .. head, .. record]);
            }
        }
        catch (EndOfStreamException)
        {
            // The stream has ended. The exit code of raftcluster-node tells whether it was complete.
        }

        return batch.ToArray();
    }
}
