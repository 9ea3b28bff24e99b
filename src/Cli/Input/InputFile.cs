namespace RaftCluster.Cli;

internal static class InputFile
{
    /// <summary>Resolves a file name. <c>@file</c> also means the file, unless one has exactly that name.</summary>
    internal static string Named(string name) =>
        name.StartsWith('@') && !File.Exists(name) && File.Exists(name[1..]) ? name[1..] : name;

    /// <summary>
    /// Opens a file. A named pipe blocks here and on each read until its writer is ready, and both waits can be
    /// cancelled.
    /// </summary>
    /// <exception cref="IOException">It is a folder, or can't be read.</exception>
    internal static async Task<Stream> OpenAsync(string name, CancellationToken cancellation)
    {
        if (Directory.Exists(name))
        {
            throw new IOException($"{name} is a directory: specify a file.");
        }

        try
        {
            var file = await Task.Run(
                    () => new FileStream(name, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete),
                    CancellationToken.None
                )
                .WaitAsync(cancellation);
            // A file that can't seek is a pipe. StandardInput wraps any such stream, and makes its reads cancellable.
            return file.CanSeek ? file : new StandardInput(file);
        }
        catch (OperationCanceledException stopped)
        {
            throw new InputStoppedException(name, stopped);
        }
    }
}
