using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

internal static class TablePath
{
    /// <summary>Reads the name of a table that is to be read.</summary>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? Read(Call call, out string table)
    {
        table = call.TableText;
        if (table == TableNames.KeyValue)
        {
            return null;
        }

        table = PercentEncoding.Decode(table) is { } bytes ? Encoding.UTF8.GetString(bytes) : "";
        return TableChecks.Check("table", table);
    }

    /// <summary>Reads the name of a table that is to be written.</summary>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? ReadForWriting(Call call, out string table) =>
        Read(call, out table) ?? TableChecks.CheckWritable("table", table);
}
