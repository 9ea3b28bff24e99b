using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>Bytes to be read again: in memory, or in a temporary file that only this user can read.</summary>
internal sealed class Spool : IDisposable
{
    private const int MaxInMemory = 16 << 20;

    internal Stream Stream { get; private set; } = new MemoryStream();

    /// <summary>Returns the stream to append to, which changes once the bytes outgrow the memory.</summary>
    internal Stream ForWriting()
    {
        if (Stream is MemoryStream { Length: > MaxInMemory } memory)
        {
            var path = Path.GetTempFileName();
            Stream = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.Delete, bufferSize: 64 << 10);

            // The open file stays readable, and nothing is left even if this process is killed.
            DirectoryEntries.Delete(path);
            memory.WriteTo(Stream);
        }

        return Stream;
    }

    public void Dispose() => Stream.Dispose();
}
