import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.MiniDFSCluster;
import org.apache.hadoop.hdfs.MiniDFSNNTopology;

/**
 * Hadoop's own small HDFS on free ports of 127.0.0.1, for hdfs.py: two DataNodes and two NameNodes, of which the first
 * stands by. The file `ready` in the folder that is named gets the NameNodes' addresses. It ends with its input.
 */
public final class MiniHdfs {
  public static void main(String[] arguments) throws Exception {
    Path folder = Path.of(arguments[0]);
    Configuration configuration = new HdfsConfiguration();
    configuration.set(MiniDFSCluster.HDFS_MINIDFS_BASEDIR, folder.resolve("data").toString());
    configuration.setInt("dfs.ls.limit", 3); // so that small folders have pages
    MiniDFSCluster cluster =
        new MiniDFSCluster.Builder(configuration)
            .nnTopology(MiniDFSNNTopology.simpleHATopology())
            .numDataNodes(2)
            .build();
    cluster.transitionToActive(1);
    cluster.waitActive(1);
    Path written = folder.resolve("ready.part");
    Files.writeString(written, address(cluster, 0) + "," + address(cluster, 1));
    Files.move(written, folder.resolve("ready"));
    while (System.in.read() >= 0) {}
    System.exit(0);
  }

  private static String address(MiniDFSCluster cluster, int namenode) {
    return "127.0.0.1:" + cluster.getNameNode(namenode).getHttpAddress().getPort();
  }
}
