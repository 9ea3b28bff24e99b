using System.Globalization;
using System.Text.Json;
using RaftCluster.Node.Core.Backups;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary><c>raftcluster-node backup verify</c>: checks backups, and prints what they contain.</summary>
internal static class VerifiedBackup
{
    /// <summary>Verifies backups, and prints a description of them.</summary>
    /// <param name="files">
    /// A full backup and its increments; or a single increment, of which only the checksums can be verified.
    /// </param>
    /// <param name="isQuick">Whether to verify only the checksums.</param>
    /// <param name="scratch">The folder in which to assemble the rows; null for the system's temporary folder.</param>
    /// <param name="asJson">Whether to print JSON.</param>
    /// <param name="output">The output.</param>
    /// <exception cref="BackupException">Something is damaged.</exception>
    /// <exception cref="StorageException">Something is damaged, or the disk failed.</exception>
    public static int Run(IReadOnlyList<string> files, bool isQuick, string? scratch, bool asJson, TextWriter output)
    {
        if (files.Count == 1 && VerifyIfIncrement(files[0]) is { } increment)
        {
            Print(asJson, output, [files[0]], [increment], survey: null);
            return ExitCode.Ok;
        }

        var chain = BackupChain.Read(files);
        if (isQuick)
        {
            chain.CheckBytes();
            Print(asJson, output, chain.Files, chain.Headers, survey: null);
            return ExitCode.Ok;
        }

        var folder = Path.Combine(scratch ?? Path.GetTempPath(), $"raftcluster-verify-{Guid.NewGuid():n}");
        try
        {
            chain.Assemble(folder, upTo: null);
            var survey = StoreSurvey.Of(folder);
            if (survey.Position != chain.Headers[^1].Position)
            {
                throw new BackupException(
                    $"{chain.Files[^1]} leads to revision {survey.Position.Revision} with state hash {survey.Position.StateHash}, and says "
                        + $"revision {chain.Headers[^1].Revision} with {chain.Headers[^1].StateHash}"
                );
            }

            var leaderless = RestoredReplicas.Gather(chain, folder, upTo: null);
            survey = survey with
            {
                Tables = [.. survey.Tables, .. leaderless.Select(table => new TableRows(table.Name, table.Rows))],
            };
            Print(asJson, output, chain.Files, chain.Headers, survey);
            return ExitCode.Ok;
        }
        finally
        {
            if (Directory.Exists(folder))
            {
                Directory.Delete(folder, recursive: true);
            }
        }
    }

    /// <summary>Prints which backup each table without a leader comes from.</summary>
    public static void Print(TextWriter output, IReadOnlyList<RestoredTable> leaderless)
    {
        foreach (var table in leaderless.Where(table => table.File is not null))
        {
            output.WriteLine($"leaderless {table.Name}: {table.Rows} rows, as they were when {table.File} was made");
        }
    }

    /// <summary>Writes the same as JSON; nothing if there is no such table.</summary>
    public static void Write(Utf8JsonWriter json, IReadOnlyList<RestoredTable> leaderless)
    {
        if (leaderless.Count == 0)
        {
            return;
        }

        json.WriteStartObject("leaderless");
        foreach (var table in leaderless)
        {
            json.WriteStartObject(table.Name);
            json.WriteNumber("rows", table.Rows);
            json.WriteString("file", table.File);
            json.WriteEndObject();
        }

        json.WriteEndObject();
    }

    /// <summary>
    /// If the file is an increment, verifies its checksums and returns its header; otherwise returns null.
    /// </summary>
    private static BackupHeader? VerifyIfIncrement(string file)
    {
        using var reader = BackupReader.Open(file);
        if (!reader.Header.IsIncrement)
        {
            return null;
        }

        new IncrementReplay(reader, target: null).Run();
        return reader.Header;
    }

    private static void Print(
        bool asJson,
        TextWriter output,
        IReadOnlyList<string> files,
        IReadOnlyList<BackupHeader> headers,
        StoreSurvey? survey
    )
    {
        if (asJson)
        {
            output.WriteLine(Json(files, headers, survey));
            return;
        }

        for (var at = 0; at < files.Count; at++)
        {
            Print(output, files[at], headers[at]);
        }

        if (survey is not null)
        {
            var tables = string.Join(", ", survey.Tables.Select(table => $"{table.Name} {table.Rows}"));
            output.WriteLine(
                $"rows       {(tables.Length == 0 ? "none" : tables)}; {survey.Versions} versions in history"
            );
        }

        output.WriteLine(
            survey is null
                ? "sound, by its checksums"
                : "sound: every row was read, and the state hash is the one specified"
        );
    }

    private static void Print(TextWriter output, string file, BackupHeader header)
    {
        var hash = header.StateHash;
        output.WriteLine($"backup     {file}, {new FileInfo(file).Length} bytes");
        var kind = header switch
        {
            { IsIncrement: false } =>
                $"full: {header.Files.Length} files, history from revision {header.OldestRevision} on",
            _ when header.Since == header.Revision => $"increment: no revision behind {header.Since}",
            _ => $"increment: revisions {header.Since + 1} to {header.Revision}",
        };
        output.WriteLine($"kind       {kind}{(header.HasReplicas ? "; all rows of the tables without a leader" : "")}");
        output.WriteLine($"of         cluster {header.Cluster}, {header.ClusterId}, epoch {header.Epoch}");
        output.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"made       {header.CreatedAt:yyyy-MM-dd'T'HH:mm:ss'Z'} by {header.Node}, version {header.Product}"
            )
        );
        output.WriteLine(
            $"stands at  revision {header.Revision}, entry {header.Index} of term {header.Term}, state hash {hash}"
        );
        output.WriteLine(
            $"members    {string.Join(", ", header.Members.Select(member => $"{member.Id} ({member.Role}, {member.Url})"))}"
        );
    }

    private static string Json(IReadOnlyList<string> files, IReadOnlyList<BackupHeader> headers, StoreSurvey? survey) =>
        OfflineJson.Write(json =>
        {
            json.WriteBoolean("sound", true);
            json.WriteStartArray("backups");
            for (var at = 0; at < files.Count; at++)
            {
                json.WriteStartObject();
                json.WriteString("file", files[at]);
                json.WriteNumber("bytes", new FileInfo(files[at]).Length);
                json.WritePropertyName("header");
                json.WriteRawValue(headers[at].ToJson());
                json.WriteEndObject();
            }

            json.WriteEndArray();
            OfflineJson.Write(json, headers[^1].Position);
            if (survey is not null)
            {
                json.WriteStartObject("tables");
                foreach (var table in survey.Tables)
                {
                    json.WriteNumber(table.Name, table.Rows);
                }

                json.WriteEndObject();
                json.WriteNumber("versions", survey.Versions);
            }
        });
}
