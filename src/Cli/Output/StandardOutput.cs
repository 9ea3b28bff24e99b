using System.Text;

namespace RaftCluster.Cli;

/// <summary>
/// Standard output, or where failures are told. Whoever reads it may leave before its end, as <c>head</c> does; the runtime's own streams
/// don't tell.
/// </summary>
internal sealed class StandardOutput : Stream
{
    private readonly int _descriptor;
    private readonly Stream? _windows;

    private StandardOutput(int descriptor, Stream? windows) => (_descriptor, _windows) = (descriptor, windows);

    /// <summary>Whether nobody reads it any more, or ever did. What is written to it then goes nowhere.</summary>
    internal bool IsUnread { get; private set; }

    /// <summary>What happens to what nobody gets.</summary>
    private Loss Loss { get; init; }

    /// <inheritdoc/>
    public override bool CanRead => false;

    /// <inheritdoc/>
    public override bool CanSeek => false;

    /// <inheritdoc/>
    public override bool CanWrite => true;

    /// <inheritdoc/>
    public override long Length => throw new NotSupportedException();

    /// <inheritdoc/>
    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Opens it.</summary>
    /// <param name="descriptor">Which of the two.</param>
    /// <param name="loss">What happens to what nobody gets.</param>
    internal static StandardOutput Open(int descriptor, Loss loss)
    {
        var windows = !OperatingSystem.IsWindows() ? null : descriptor == Descriptors.Output ? Console.OpenStandardOutput() : Console.OpenStandardError();
        return new StandardOutput(descriptor, windows) { Loss = loss, IsUnread = !Descriptors.IsGiven(descriptor) };
    }

    /// <summary>Text to it, at once.</summary>
    internal TextWriter AsText() =>
        TextWriter.Synchronized(new StreamWriter(this, new UTF8Encoding(encoderShouldEmitUTF8Identifier: false)) { AutoFlush = true });

    /// <inheritdoc/>
    /// <exception cref="OutputException">It can't be written, as to a full disk.</exception>
    public override void Write(ReadOnlySpan<byte> buffer)
    {
        var wasUnread = IsUnread;
        try
        {
            if (!IsUnread && _windows is not null)
            {
                _windows.Write(buffer);
            }
            else if (!IsUnread)
            {
                IsUnread = !Descriptors.TryWrite(_descriptor, buffer);
            }
        }
        catch (IOException failed)
        {
            if (Loss != Loss.Ignored)
            {
                throw new OutputException($"standard output can't be written: {failed.Message}", failed);
            }
        }

        if (IsUnread && Loss == Loss.Fatal)
        {
            throw wasUnread ? new OutputException("standard output is closed", inner: null) : new ReaderLeftException("standard output was closed before its end");
        }
    }

    /// <inheritdoc/>
    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    /// <inheritdoc/>
    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken)
    {
        Write(buffer.AsSpan(offset, count));
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Write(buffer.Span);
        return ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public override void Flush()
    {
    }

    /// <inheritdoc/>
    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    /// <inheritdoc/>
    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    /// <inheritdoc/>
    public override void SetLength(long value) => throw new NotSupportedException();
}

/// <summary>What happens when somebody is not there to read, or a disk is full.</summary>
internal enum Loss
{
    /// <summary>Nothing: there is no one left to tell.</summary>
    Ignored,

    /// <summary>A full disk is told. A reader who leaves has what he wants.</summary>
    Told,

    /// <summary>Both are told: the bytes are worth nothing unless all of them arrive.</summary>
    Fatal,
}

/// <summary>What a command was to print can't be written. What it did before stays done.</summary>
internal class OutputException(string message, Exception? inner) : IOException(message, inner);

/// <summary>Whoever read what a command prints has left.</summary>
internal sealed class ReaderLeftException(string message) : OutputException(message, inner: null);
