using System.Globalization;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary><c>raftcluster-node backup verify</c>: checks backups, and prints what they contain.</summary>
internal static class VerifiedBackup
{
    /// <summary>Verifies the checksums of a file, and prints a description of it, if it is an increment.</summary>
    /// <returns>False for a full backup, of which more can be verified.</returns>
    public static bool TryRunOnIncrement(BackupInput file, bool asJson, TextWriter output)
    {
        using var reader = file.Open();
        if (reader.Header.IsIncrement)
        {
            // Without a target store, the replay only reads the file to its end.
            new IncrementReplay(reader, target: null).Run();
            Print(
                asJson,
                output,
                new Verified([new ChainFile(file, reader.Header)], Segments: 0, reader.Header.Position, Survey: null)
            );
        }

        return reader.Header.IsIncrement;
    }

    /// <summary>Verifies backups, and prints a description of them.</summary>
    /// <param name="isQuick">Whether to verify only the checksums.</param>
    /// <param name="scratch">The folder in which to assemble the rows; null for the system's temporary folder.</param>
    /// <exception cref="BackupException">Something is damaged.</exception>
    /// <exception cref="StorageException">Something is damaged, or the disk failed.</exception>
    public static void Run(BackupChain chain, bool isQuick, string? scratch, bool asJson, TextWriter output)
    {
        if (isQuick)
        {
            chain.CheckBytes();
            Print(asJson, output, new Verified(chain.Backups, chain.Segments, chain.Last.Position, Survey: null));
            return;
        }

        // Restore the chain into a temporary folder, which is removed on disposal, and read all of its rows (a survey).
        var folder = Path.Combine(scratch ?? Path.GetTempPath(), $"raftcluster-verify-{Guid.NewGuid():n}");
        using var unfinished = new UnfinishedFolder(folder, existed: false);
        try
        {
            LocalDisk.Instance.CreateFolder(folder);
            PrivateFolder.TryRestrictToOwner(folder);
        }
        catch (DiskException failed)
        {
            throw new BackupException(
                $"{failed.Message.TrimEnd('.')}. Choose a writable directory with --scratch",
                LogFaults.CodeOf(failed)
            );
        }

        // After each file, the chain compares that file's position and state hash with the restored store's.
        var position = chain.Assemble(folder);
        var survey = StoreSurvey.Of(folder);
        var leaderless = RestoredReplicas.Gather(chain, folder, position.Revision);
        survey = survey with
        {
            Tables = [.. survey.Tables, .. leaderless.Select(table => new TableRows(table.Name, table.Rows))],
        };
        Print(asJson, output, new Verified(chain.Backups, chain.Segments, position, survey));
    }

    /// <summary>Verifies the checksums of all files of an archive, and names each one that is unusable.</summary>
    /// <exception cref="BackupException">At least one is, or no key fits one.</exception>
    public static void CheckEveryFile(BackupLocation location, List<ArchivedHistory> histories, TextWriter error)
    {
        var (read, unusable) = (0, 0);
        foreach (var file in histories.SelectMany(history => history.Files))
        {
            try
            {
                new BackupChain([location.InputOf(file)], target: default).CheckBytes();
                read++;
            }
            catch (FileNotFoundException)
            {
                // A node has removed it since the listing.
            }
            catch (Exception failed) when (failed is BackupException and not AgeNoKeyException or S3RejectedException)
            {
                unusable++;
                error.WriteLine($"raftcluster-node: {failed.Message}");
            }
        }

        if (unusable > 0)
        {
            throw new BackupException($"{unusable} of {read + unusable} files are unusable");
        }
    }

    /// <summary>The time of the last log entry that a restore has; null if it has none.</summary>
    public static string? TimeOf(AppliedPosition position) =>
        position.Time > 0 ? RestorableRange.Format(UnixTime.FromMicroseconds(position.Time)) : null;

    /// <summary>Prints that time, so that an archive that stopped long ago does not pass for a recent one.</summary>
    public static void PrintTime(TextWriter output, AppliedPosition position)
    {
        if (TimeOf(position) is { } time)
        {
            output.WriteLine($"reaches    {time}, the time of its last log entry");
        }
    }

    /// <summary>Prints which backup each table without a leader comes from.</summary>
    public static void Print(TextWriter output, IReadOnlyList<RestoredTable> leaderless)
    {
        foreach (var table in leaderless.Where(table => table.File is not null))
        {
            output.WriteLine(
                $"leaderless {table.Name}: {table.Rows} rows, as they were when {table.File} was made"
                    + (table.MayLackRows ? "; too few replicas responded, so rows may be missing" : "")
            );
        }
    }

    private static void Print(bool asJson, TextWriter output, Verified verified)
    {
        if (asJson)
        {
            output.WriteLine(Encoding.UTF8.GetString(Json(verified)));
            return;
        }

        foreach (var file in verified.Backups)
        {
            Print(output, file.Input, file.Header);
        }

        if (verified.Segments > 0)
        {
            output.WriteLine($"segments   {verified.Segments}, up to revision {verified.Position.Revision}");
        }

        PrintTime(output, verified.Position);
        var survey = verified.Survey;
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

    private static void Print(TextWriter output, BackupInput file, BackupHeader header)
    {
        var hash = header.StateHash;
        output.WriteLine($"backup     {file.Name}, {file.Bytes} bytes");
        var kind = header switch
        {
            { IsIncrement: false } =>
                $"full: {header.Files.Length} files, history from revision {header.OldestRevision} on",
            _ when header.Since == header.Revision => $"{header.Kind}: no revision after {header.Since}",
            _ => $"{header.Kind}: revisions {header.Since + 1} to {header.Revision}",
        };
        var leaderless = header switch
        {
            { Missing.IsDefault: false } =>
                $"; PARTIAL, without the rows of {string.Join(", ", header.Missing.Select(table => table.Name))}",
            { IncompleteTables.IsDefaultOrEmpty: false } =>
                $"; LOCAL, with too few replicas of {string.Join(", ", header.IncompleteTables)}: rows may be missing",
            { IncompleteTables.IsDefault: false } => "; LOCAL: rows may be missing",
            // A stored local backup may lack the field incompleteTables, so this can't promise all rows.
            { HasLeaderlessRows: true } => "; with leaderless tables",
            _ => "",
        };
        output.WriteLine($"kind       {kind}{leaderless}");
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
            $"members    "
                + $"{string.Join(", ", header.Members.Select(member => $"{member.Id} ({member.Role}, {member.Url})"))}"
        );
    }

    // This is not a record, because each header is copied in as the JSON that a backup file stores.
    private static byte[] Json(Verified verified) =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            json.WriteBoolean("sound", true);
            json.WriteStartArray("backups");
            foreach (var (input, header) in verified.Backups)
            {
                json.WriteStartObject();
                json.WriteString("file", input.Name);
                json.WriteNumber("bytes", input.Bytes);
                json.WritePropertyName("header");
                json.WriteRawValue(header.ToJson());
                json.WriteEndObject();
            }

            json.WriteEndArray();
            if (verified.Segments > 0)
            {
                json.WriteNumber("segments", verified.Segments);
            }

            json.WriteNumber("revision", verified.Position.Revision);
            json.WriteNumber("index", verified.Position.Index);
            json.WriteNumber("term", verified.Position.Term);
            json.WriteString("stateHash", verified.Position.StateHash.ToString());
            if (TimeOf(verified.Position) is { } time)
            {
                json.WriteString("time", time);
            }

            if (verified.Survey is { } survey)
            {
                json.WriteStartObject("tables");
                foreach (var table in survey.Tables)
                {
                    json.WriteNumber(table.Name, table.Rows);
                }

                json.WriteEndObject();
                json.WriteNumber("versions", survey.Versions);
            }

            json.WriteEndObject();
        });

    /// <summary>
    /// What was verified. Segments are the small files of new revisions that an archive saves between backups. The
    /// survey is null if only the checksums were verified.
    /// </summary>
    private sealed record Verified(
        List<ChainFile> Backups,
        int Segments,
        AppliedPosition Position,
        StoreSurvey? Survey
    );
}
