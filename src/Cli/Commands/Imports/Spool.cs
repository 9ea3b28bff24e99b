using System.Text;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>Bytes to be read again: in memory, or in a temporary file that only this user can read.</summary>
internal sealed class Spool : IDisposable
{
    private const int MaxInMemory = 16 << 20;

    private BinaryWriter? _writer;

    internal Stream Stream { get; private set; } = new MemoryStream();

    /// <summary>Returns the writer that appends, which changes once the bytes outgrow the memory.</summary>
    internal BinaryWriter ForWriting()
    {
        if (Stream is MemoryStream { Length: > MaxInMemory } memory)
        {
            var path = Path.GetTempFileName();
            Stream = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.Delete, bufferSize: 64 << 10);

            // The open file stays readable, and nothing is left even if this process is killed.
            DirectoryEntries.Delete(path);
            memory.WriteTo(Stream);
            _writer = null;
        }

        return _writer ??= new BinaryWriter(Stream, Encoding.UTF8, leaveOpen: true);
    }

    public void Dispose() => Stream.Dispose();
}
