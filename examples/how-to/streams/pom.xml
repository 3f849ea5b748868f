<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>example</groupId>
    <artifactId>how-to</artifactId>
    <version>1</version>
  </parent>
  <artifactId>how-to-streams</artifactId>
  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-streams</artifactId>
      <version>1.1.1</version>
    </dependency>
  </dependencies>
</project>
