using System.Diagnostics;
using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>Reads and writes the file that stores a user's contexts.</summary>
internal static class ContextFile
{
    private const string Variable = "RAFTCTL_CONTEXTS";
    private const int Version = 1;

    private static readonly SavedContexts _empty = new(Version, []);
    private static readonly TimeSpan _lockTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Reads the contexts. A missing file has none.</summary>
    /// <exception cref="IOException">The file's place is unknown, or it is unreadable or invalid.</exception>
    internal static SavedContexts Read(Terminal terminal) => Read(RequiredPath(terminal));

    /// <summary>The context that <c>context use</c> has selected; null for none.</summary>
    /// <remarks>A service with no home directory, or with another user's, has no current context.</remarks>
    /// <exception cref="IOException">The file is unreadable or invalid.</exception>
    internal static SavedContext? Current(Terminal terminal)
    {
        if (PathOf(terminal) is not { } path || !Path.Exists(path) || Read(path) is not { Current: { } name } saved)
        {
            return null;
        }

        return saved.Find(name)
            ?? throw new IOException(
                $"the current context '{name}' is not in {path}. Run 'raftctl context use' or 'raftctl context unset'."
            );
    }

    /// <summary>Names the file by its absolute path, because the child may change its directory.</summary>
    internal static void PassTo(ProcessStartInfo child, Terminal terminal) =>
        child.Environment[Variable] = RequiredPath(terminal);

    /// <summary>Changes the file. Readers see the old or the new content, and other writers wait.</summary>
    /// <returns>The content before the change.</returns>
    /// <exception cref="IOException">The file can't be read or written.</exception>
    internal static async Task<SavedContexts> UpdateAsync(
        CommandContext context,
        Func<SavedContexts, SavedContexts> change
    )
    {
        var path = RequiredPath(context.Terminal);
        // A rename would replace a link, such as one into a repository of dotfiles.
        var target = new FileInfo(path).LinkTarget is null
            ? path
            : File.ResolveLinkTarget(path, returnFinalTarget: true)!.FullName;
        PrivateFolder.Create(Path.GetDirectoryName(target)!);
        using var held = await LockAsync(target + ".lock", context);
        // Relative paths are written back as they are, so that the directory can still be moved.
        var stored = ReadAsStored(path);
        var before = Resolve(stored, path);
        var after = change(stored);
        if (after == stored)
        {
            return before;
        }

        var temporary = target + ".new";
        DirectoryEntries.Delete(temporary);
        using (var file = PrivateFolder.CreateFile(temporary, FileMode.CreateNew))
        {
            byte[] content =
            [
                .. JsonSerializer.SerializeToUtf8Bytes(after, ContextJson.Default.SavedContexts),
                (byte)'\n',
            ];
            await RandomAccess.WriteAsync(file.SafeFileHandle, content, fileOffset: 0, CancellationToken.None);
            FileSync.Sync(file.SafeFileHandle, temporary);
        }

        DirectoryEntries.Move(temporary, target, overwrite: true);
        return before;
    }

    private static async Task<FileStream> LockAsync(string path, CommandContext context)
    {
        var poller = new Poller(context, TimeSpan.FromMilliseconds(20), _lockTimeout);
        while (true)
        {
            try
            {
                return new FileStream(path, FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);
            }
            catch (IOException) when (File.Exists(path) && !poller.HasExpired)
            {
                _ = await poller.NextAsync();
            }
        }
    }

    private static string RequiredPath(Terminal terminal) =>
        PathOf(terminal)
        ?? throw new IOException(
            $"contexts are stored in your home directory, but {(OperatingSystem.IsWindows() ? "APPDATA" : "HOME")} "
                + $"is not set. Set it, or set {Variable} to the path of a file."
        );

    private static string? PathOf(Terminal terminal)
    {
        if (terminal.Variable(Variable) is { } chosen)
        {
            return Path.GetFullPath(chosen);
        }

        var settings = OperatingSystem.IsWindows()
            ? Absolute("APPDATA")
            : Absolute("XDG_CONFIG_HOME") ?? (Absolute("HOME") is { } home ? Path.Combine(home, ".config") : null);
        return settings is null ? null : Path.Combine(settings, "raftctl", "contexts.json");

        // A relative path would let a file in the working directory choose the cluster.
        string? Absolute(string name) =>
            terminal.Variable(name) is { } path && Path.IsPathFullyQualified(path) ? path : null;
    }

    private static SavedContexts Read(string path) => Resolve(ReadAsStored(path), path);

    private static SavedContexts Resolve(SavedContexts saved, string path) =>
        saved with
        {
            Contexts = [.. saved.Contexts.Select(context => context.RootedAt(Path.GetDirectoryName(path)!))],
        };

    private static SavedContexts ReadAsStored(string path)
    {
        try
        {
            var text = TextFile.DecodeExactly(TextFile.ReadBytes(path), "the file");
            var saved = string.IsNullOrWhiteSpace(text) ? _empty : Parse(text);
            // An invalid path makes the file invalid.
            _ = Resolve(saved, path);
            return saved;
        }
        catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
        {
            return _empty;
        }
        catch (Exception failed)
            when (failed is JsonException or IOException or UnauthorizedAccessException or ArgumentException)
        {
            var why = failed is JsonException json ? Describe(json) : failed.Message.TrimEnd('.');
            throw new IOException(
                $"the contexts in {path} can't be read: {why}. Fix or remove that file, or use --endpoints.",
                failed
            );
        }
    }

    // The serializer's own messages name .NET types.
    private static string Describe(JsonException error) =>
        error switch
        {
            { LineNumber: { } line, Path: { } field } =>
                $"a field is unknown, missing, repeated or of the wrong type, at {field} in line {line + 1}",
            { LineNumber: { } line } => $"line {line + 1} is not valid JSON",
            _ => error.Message,
        };

    private static SavedContexts Parse(string text)
    {
        // The version comes first, because a newer format may have fields that are errors here.
        var root = JsonElement.Parse(
            text,
            new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true }
        );
        if (root.ValueKind != JsonValueKind.Object || !root.TryGetProperty("version", out var version))
        {
            throw new JsonException("the file has no \"version\"");
        }

        if (version.GetRawText() != Numbers.Format(Version))
        {
            throw new JsonException(
                $"the file has version {version.GetRawText()}, but this raftctl reads only version {Version}"
            );
        }

        var saved = JsonSerializer.Deserialize(text, ContextJson.Default.SavedContexts)!;
        var names = new HashSet<string>(StringComparer.Ordinal);
        foreach (var context in saved.Contexts)
        {
            var error = context switch
            {
                null => "a context is null",
                _ when !SavedContext.IsName(context.Name) => $"'{context.Name}' is invalid: {SavedContext.NameRule}",
                _ when !names.Add(context.Name) => $"two contexts have the name {context.Name}",
                _ when context.Endpoints.Count == 0 || context.Endpoints.Any(string.IsNullOrWhiteSpace) =>
                    $"the context {context.Name} lacks an endpoint",
                _ => null,
            };
            if (error is not null)
            {
                throw new JsonException(error);
            }
        }

        return saved with
        {
            Current = string.IsNullOrEmpty(saved.Current) ? null : saved.Current,
        };
    }
}
