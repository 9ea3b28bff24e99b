namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// Records in an exception which backup file has caused it, so that a restore can go on without that file. The
/// exception keeps its type, which decides the exit code.
/// </summary>
internal static class FaultyFile
{
    private const string Key = nameof(FaultyFile);

    /// <summary>Creates an error whose message is the file's path or URL, followed by what is wrong with it.</summary>
    public static BackupException Error(string name, string what, int exitCode = ExitCode.Corrupt)
    {
        var error = new BackupException($"{name} {what}", exitCode);
        Blame(name, error);
        return error;
    }

    public static void Blame(string name, Exception failure) => failure.Data[Key] = name;

    /// <summary>The path or URL of the file; null if none is to blame, as when the local disk fails.</summary>
    public static string? NameIn(Exception failure) => failure.Data[Key] as string;
}
