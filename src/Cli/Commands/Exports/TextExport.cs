using System.Buffers;
using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Writes rows in a format of text, to a file or to standard output.</summary>
internal abstract class TextExport
{
    private const int BufferBytes = 64 << 10;

    /// <summary>The output that is not yet written.</summary>
    protected ArrayBufferWriter<byte> Pending { get; } = new(2 * BufferBytes);

    /// <summary>Ends output that can't be taken back. Its unclosed quote is an error in both CSV and JSON.</summary>
    private static ReadOnlySpan<byte> Incomplete => "\"raftctl: this export is incomplete\n"u8;

    /// <summary>Writes the export to a file, or to standard output if that is null.</summary>
    internal async Task WriteAsync(IAsyncEnumerable<Row> rows, Terminal terminal, Stream? file)
    {
        try
        {
            Begin();
            await foreach (var row in rows)
            {
                Add(row);
                if (Pending.WrittenCount >= BufferBytes)
                {
                    await FlushAsync(terminal, file);
                }
            }

            End();
            await FlushAsync(terminal, file);
        }
        catch (Exception failed) when (file is null && failed is not OutputException)
        {
            // The rows before a corrupt one may be all that can be saved.
            if (failed is not RaftClusterException)
            {
                Pending.ResetWrittenCount();
            }

            Pending.Write(terminal.IsInteractive ? default : Incomplete);
            await FlushAsync(terminal, file);
            throw;
        }
    }

    protected abstract void Begin();

    protected abstract void Add(Row row);

    protected virtual void End() { }

    // Ctrl-C does not cancel a write, so that the output ends after a whole row.
    private async Task FlushAsync(Terminal terminal, Stream? file)
    {
        if (file is null && terminal.IsInteractive)
        {
            await terminal.Out.WriteAsync(RowText.ForDisplay(terminal, Encoding.UTF8.GetString(Pending.WrittenSpan)));
        }
        else
        {
            await (file ?? terminal.OutBytes).WriteAsync(Pending.WrittenMemory, CancellationToken.None);
        }

        Pending.ResetWrittenCount();
    }
}
