using System.Text;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Standard output or standard error as a stream that detects when its reader has gone, as after <c>head</c>. The
/// runtime's streams hide that.
/// </summary>
internal sealed class StandardOutput : SequentialStream
{
    private readonly int _descriptor;

    /// <summary>The runtime's stream on Windows; null elsewhere, where the descriptor is written directly.</summary>
    private readonly Stream? _windows;

    private StandardOutput(int descriptor, Stream? windows)
    {
        _descriptor = descriptor;
        _windows = windows;
    }

    /// <summary>Whether the stream is closed or its reader has gone. Writes are then discarded.</summary>
    internal bool IsUnread { get; private set; }

    /// <summary>How undeliverable output is handled.</summary>
    private OutputLossPolicy OutputLossPolicy { get; init; }

    /// <inheritdoc/>
    public override bool CanWrite => true;

    /// <summary>Opens the stream.</summary>
    /// <param name="descriptor">The file descriptor of standard output or standard error.</param>
    /// <param name="loss">How undeliverable output is handled.</param>
    internal static StandardOutput Open(int descriptor, OutputLossPolicy loss)
    {
        Stream? windows = null;
        if (OperatingSystem.IsWindows())
        {
            windows = descriptor == Descriptors.Output ? Console.OpenStandardOutput() : Console.OpenStandardError();
        }

        return new StandardOutput(descriptor, windows)
        {
            OutputLossPolicy = loss,
            // A descriptor that was not inherited was closed at the start. Its number may now belong to a file of the
            // runtime, which must not be written.
            IsUnread = !Descriptors.IsInherited(descriptor),
        };
    }

    internal TextWriter AsText() =>
        TextWriter.Synchronized(
            new StreamWriter(this, new UTF8Encoding(encoderShouldEmitUTF8Identifier: false)) { AutoFlush = true }
        );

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
            if (OutputLossPolicy != OutputLossPolicy.Ignored)
            {
                throw new OutputException($"standard output can't be written: {failed.Message}", failed);
            }
        }

        if (IsUnread && OutputLossPolicy == OutputLossPolicy.Fatal)
        {
            // Distinguish output that was closed before this write from a reader that has left just now.
            throw wasUnread
                ? new OutputException("standard output is closed", inner: null)
                : new ReaderLeftException("standard output was closed before all output was written");
        }
    }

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
}

/// <summary>How to handle output that can't be delivered because the reader has gone or the disk is full.</summary>
internal enum OutputLossPolicy
{
    /// <summary>Ignore both, because there is nowhere left to report them.</summary>
    Ignored,

    /// <summary>
    /// Report a full disk. A reader that has gone is not an error, and only sets <see cref="StandardOutput.IsUnread"/>.
    /// </summary>
    Told,

    /// <summary>Report both, because the output is useless unless it is complete.</summary>
    Fatal,
}

/// <summary>A command's output can't be written. Its earlier effects remain.</summary>
internal class OutputException(string message, Exception? inner) : IOException(message, inner);

internal sealed class ReaderLeftException(string message) : OutputException(message, inner: null);
